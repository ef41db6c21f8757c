package io.github.reprisemq.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Unpacks the commands of this jar into the user's cache, and runs them. */
final class Commands {
    /** Go's name for this machine's system and processor, which is also a folder of the jar. */
    private static final String PLATFORM =
            System.getProperty("os.name").toLowerCase(Locale.ROOT).replace("mac os x", "darwin") + "/"
                    + System.getProperty("os.arch").replace("x86_64", "amd64").replace("aarch64", "arm64");

    /** Null until {@link #folder()} has chosen it. */
    private static Path folder;

    private Commands() {}

    static Process start(String name, List<String> args) {
        // The scripts of "reprise-sim exec", such as --check, may call "reprise".
        save("reprise", () -> resource("reprise"));
        List<String> command = new ArrayList<>(List.of(save(name, () -> resource(name)).toString()));
        command.addAll(args);
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().merge("PATH", folder().toString(), (path, ours) -> ours + ":" + path);
        try {
            return builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot run " + name + "; XDG_CACHE_HOME can name another folder for it", e);
        }
    }

    /** Sends SIGTERM, and waits until the process has removed its files. */
    static void stop(Process process) {
        // Process.destroy would also close the pipes, and lose the last lines.
        process.toHandle().destroy();
        process.onExit().join();
    }

    /** Passes each line to a listener, in a thread that does not keep the JVM alive. The result has all lines. */
    static CompletableFuture<List<String>> readLines(InputStream stream, Consumer<String> listener) {
        Supplier<List<String>> read = () -> {
            List<String> lines = new ArrayList<>();
            // Scanner.nextLine would also split at U+2028, which a record may contain.
            try (Scanner scanner = new Scanner(stream, UTF_8).useDelimiter("\n")) {
                scanner.forEachRemaining(listener.andThen(lines::add));
            }
            return lines;
        };
        return CompletableFuture.supplyAsync(read, task -> {
            Thread thread = new Thread(task, "reprise-output");
            thread.setDaemon(true);
            thread.start();
        });
    }

    /** Says how a shell gets the folder and the commands that {@link #start} gives to a process. */
    static String shellSetup() {
        return "To run a command of this report, first: cd " + quote(Path.of("").toAbsolutePath())
                + " && export PATH=" + quote(folder()) + ":\"$PATH\"";
    }

    /** Returns a file of the cache, and writes it if it is missing. */
    static synchronized Path save(String name, Supplier<InputStream> content) {
        Path file = folder().resolve(name);
        if (Files.exists(file)) {
            return file;
        }
        try (InputStream stream = content.get()) {
            // Other JVMs may do the same at this moment, and must never see half a file.
            Path partial = Files.createTempFile(Files.createDirectories(folder()), name, ".partial");
            try {
                Files.copy(stream, partial, StandardCopyOption.REPLACE_EXISTING);
                Files.setPosixFilePermissions(partial, PosixFilePermissions.fromString("rwxr-xr-x"));
                return Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
            } finally {
                Files.deleteIfExists(partial);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot write " + file + "; XDG_CACHE_HOME can name another folder", e);
        }
    }

    private static synchronized Path folder() {
        if (folder != null) {
            return folder;
        }
        // The digest tells builds apart, because those of a snapshot have the same version.
        try (InputStream digest = resource("digest")) {
            folder = cache().resolve(new String(digest.readAllBytes(), UTF_8));
            return folder;
        } catch (IOException e) {
            throw new UncheckedIOException("found no folder for Reprise's commands; set XDG_CACHE_HOME to one", e);
        }
    }

    private static Path cache() throws IOException {
        Path base = Path.of(System.getenv().getOrDefault("XDG_CACHE_HOME", ""));
        if (!base.isAbsolute()) {
            base = Path.of(System.getProperty("user.home"), ".cache");
        }
        Path cache = base.resolve("reprise");
        // A container's user may have no home, which Java then calls "?".
        boolean usable = cache.isAbsolute() && (cache.toFile().mkdirs() || Files.isWritable(cache));
        return usable ? cache : Files.createTempDirectory("reprise-commands-");
    }

    private static InputStream resource(String name) {
        InputStream stream = Commands.class.getResourceAsStream(PLATFORM + "/" + name);
        if (stream == null) {
            throw new IllegalStateException("this jar of Reprise has no commands for " + PLATFORM
                    + "; \"make dist\" without TARGETS builds them for Linux and macOS, on amd64 and arm64");
        }
        return stream;
    }

    private static String quote(Path path) {
        return "'" + path.toString().replace("'", "'\\''") + "'";
    }
}
