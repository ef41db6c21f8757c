import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.stream.Collectors;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads lines with a reader's and a writer's schema, separated by a tab. For each, it prints the kinds of
 * incompatibility that Avro finds, a tab, and the reader's schema as Avro prints it.
 */
public class AvroVerdicts {
  public static void main(String[] args) throws IOException {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] pair = line.split("\t", -1);
      Schema reader = new Schema.Parser().parse(pair[0]);
      Schema writer = new Schema.Parser().parse(pair[1]);
      System.out.println(incompatibilities(reader, writer) + "\t" + reader);
    }
  }

  static String incompatibilities(Schema reader, Schema writer) {
    return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities().stream()
        .map(incompatibility -> incompatibility.getType().name())
        .distinct()
        .collect(Collectors.joining(" "));
  }
}
