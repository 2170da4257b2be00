using Mosaik.Codecs.Json;
using Mosaik.Quic;

namespace Mosaik.Cli.Collections;

/// <summary>Prints the items of an open collection.</summary>
internal sealed class CollectionPrinter(CommandContext context, string title, TextCollection collection)
{
    public void PrintAll(string? searchText)
    {
        var search = new JsonSearch(searchText ?? "");
        foreach (var row in collection.Rows.Where(row => Array.Exists(row.Fields, IsMatch)))
            Console.WriteLine(FormatRow(row));

        bool IsMatch(TextField field) => field.Name is not ("index" or "revision" or "ephemeral" or TextField.ExpiryFieldName) && search.IsMatch(field.Json);
    }

    /// <summary>Prints one item, or throws if it does not exist.</summary>
    public void PrintItem(string key)
    {
        if (collection.Find(key) is not { } row)
            throw new ToolException(key.Length > 0 ? $"the {title} does not contain '{key}'" : $"the {title} has no value");
        var valueField = Array.Find(row.Fields, static column => column.Name is "value" or $"value{RawType.Base64Suffix}");
        var value = (valueField ?? row.Fields[^1]).Text;
        if (context.IsJsonOutput)
            Console.WriteLine(FormatRow(row));
        else
            Console.WriteLine(Console.IsOutputRedirected ? value : UntrustedText.Sanitize(value)); // a terminal would obey escape sequences
    }

    /// <summary>Prints all items and then every change, until the command is stopped.</summary>
    public async Task WatchAsync(CancellationToken cancellation)
    {
        await foreach (var change in collection.WatchAsync(cancellation).ConfigureAwait(false))
        {
            var prefix = change.Kind switch { "added" or "set" => "+ ", "changed" => "* ", "expired" => "x ", "reset" => "reset", _ => "- " };
            Console.WriteLine(context.IsJsonOutput ? FormatRow(change.Row, change.Kind) : prefix + FormatRow(change.Row));
        }
    }

    private string FormatRow(TextRow row, string? change = null)
    {
        if (!context.IsJsonOutput)
            return string.Join('\t', row.Fields.Select(static column => UntrustedText.SanitizeLine(column.Text)));
        var fields = row.Fields.Select(static column => $"\"{column.Name}\":{(column.IsStructured ? column.Json : JsonText.Quote(column.Text))}");
        if (change is not null)
            fields = fields.Prepend($"\"change\":\"{change}\"");
        return JsonText.EscapeForTerminal("{" + string.Join(',', fields) + "}");
    }
}
