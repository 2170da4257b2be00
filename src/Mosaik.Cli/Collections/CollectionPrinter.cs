using Mosaik.Codecs.Json;
using Mosaik.Quic;

namespace Mosaik.Cli.Collections;

/// <summary>Prints the items of an open collection.</summary>
internal sealed class CollectionPrinter(Node node, string title, TextCollection collection)
{
    public void Dump()
    {
        foreach (var row in collection.Rows)
            Console.WriteLine(TextOf(row));
    }

    /// <summary>Prints one item, or throws if it does not exist.</summary>
    public int Show(string key)
    {
        if (collection.Find(key) is not { } row)
            throw new ToolException(key.Length > 0 ? $"the {title} does "
                + $"not contain '{key}'" : $"the {title} has no value");
        var value = (Array.Find(row.Fields, static part => part.Name is "value" or $"value{RawType.Base64Suffix}") ?? row.Fields[^1]).Text;
        Console.WriteLine(node.Json ? TextOf(row) : Console.IsOutputRedirected ? value : UntrustedText.Sanitize(value));
        return ExitCode.Success;
    }

    /// <summary>Prints all items and then every change, until the command is stopped.</summary>
    public async Task WatchAsync(CancellationToken cancellation)
    {
        await foreach (var change in collection.WatchAsync(cancellation).ConfigureAwait(false))
        {
            var sign = change.Kind switch { "added" or "set" => "+ ", "changed" => "* ", "expired" => "x ", "reset" => "reset", _ => "- " };
            Console.WriteLine(node.Json ? TextOf(change.Row, change.Kind) : sign + TextOf(change.Row));
        }
    }

    private string TextOf(TextRow row, string? change = null)
    {
        if (!node.Json)
            return string.Join('\t', row.Fields.Select(static part => UntrustedText.SanitizeLine(part.Text)));
        var fields = row.Fields.Select(static part => $"\"{part.Name}\":{(part.IsStructured ? part.Json : JsonText.Quote(part.Text))}");
        return $"{{{string.Join(',', change is null ? fields : fields.Prepend($"\"change\":\"{change}\""))}}}";
    }
}
