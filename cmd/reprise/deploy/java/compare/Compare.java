package compare;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/** Measures Reprise's JUnit extension and Spring's embedded Kafka in alternating rounds, and prints a Markdown table. */
final class Compare {
    /** A row has the figures of each round, in the order of the columns. */
    private record Row(String name, Class<?> test, List<double[]> rounds) {
        Row(String name, Class<?> test) {
            this(name, test, new ArrayList<>());
        }

        /** Returns a column's median, lowest and highest value. */
        String cell(int column, String number, String unit) {
            double[] values = rounds.stream().mapToDouble(round -> round[column]).sorted().toArray();
            String format = number + " " + unit + " (" + number + "–" + number + ")";
            return String.format(Locale.ROOT, format, values[values.length / 2], values[0], values[values.length - 1]);
        }
    }

    private Compare() {}

    public static void main(String[] args) throws IOException, InterruptedException {
        Path scratch = Path.of(args[0]);
        int rounds = Integer.parseInt(args[1]);
        String classPath = System.getProperty("java.class.path");
        String kafka = "embedded Kafka " + classPath.replaceFirst(".*/kafka-clients-([0-9.]+)\\.jar.*", "$1");
        List<Row> rows = List.of(
                new Row("Reprise, 1 node", Round.RepriseOne.class),
                new Row("Reprise, 3 nodes", Round.RepriseThree.class),
                new Row(kafka + ", 1 broker", Round.KafkaOne.class));
        // Round 0 does not count. It unpacks Reprise's command, and brings all files into the page cache.
        for (int round = 0; round <= rounds; round++) {
            System.err.println("round " + round + " of " + rounds);
            for (Row row : rows) {
                double[] figures = run(row.test(), Files.createTempDirectory(scratch, "round"));
                if (round > 0) {
                    row.rounds().add(figures);
                }
            }
        }

        var table = new StringBuilder("| cluster | ready | first record | memory | disk |\n|---|--:|--:|--:|--:|\n");
        for (Row row : rows) {
            table.append(String.join(" | ", "| " + row.name(), row.cell(0, "%.2f", "s"), row.cell(1, "%.2f", "s"),
                    row.cell(2, "%.0f", "MiB"), row.cell(3, "%.1f", "MiB") + " |\n"));
        }
        table.append(String.format("%nMedians and ranges of %d rounds, on %d cores with Java %d.%n",
                rounds, Runtime.getRuntime().availableProcessors(), Runtime.version().feature()));
        System.out.write(table.toString().getBytes(UTF_8));
        System.out.flush();
    }

    private static double[] run(Class<?> test, Path temporary) throws IOException, InterruptedException {
        var command = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Djava.io.tmpdir=" + temporary, "-cp", System.getProperty("java.class.path"),
                Round.class.getName(), test.getName());
        command.environment().put("TMPDIR", temporary.toString());
        Process round = command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
        List<String> lines = new String(round.getInputStream().readAllBytes(), UTF_8).lines().toList();
        if (round.waitFor() != 0) {
            throw new IllegalStateException(test.getSimpleName() + " has failed: " + lines);
        }
        // Kafka prints a few lines of its own.
        String figures = lines.stream().filter(line -> line.matches("[0-9. ]+")).findFirst().orElseThrow();
        return Arrays.stream(figures.split(" ")).mapToDouble(Double::parseDouble).toArray();
    }
}
