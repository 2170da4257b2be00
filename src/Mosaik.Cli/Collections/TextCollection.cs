using System.Globalization;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Tables.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a typed collection to the text input and output of the CLI.</summary>
internal abstract class TextCollection(CollectionReader reader)
{
    public CollectionReader Reader => reader;

    public abstract IEnumerable<TextRow> Rows { get; }

    /// <summary>The rows that the <c>export</c> command writes.</summary>
    public virtual IEnumerable<TextRow> ExportedRows => Rows;

    /// <summary>Called when the collection is online, with the schema of the types that its members use.</summary>
    public virtual void ApplyLayout(Layout? layout)
    {
        // Only the table adapter overrides this method, because it needs the schema to order its keys.
    }

    /// <summary>Returns the item for a key or index, or null if there is none.</summary>
    public abstract TextRow? Find(string key);

    /// <summary>Returns the parts of the item that a subcommand would store.</summary>
    public virtual byte[][] EncodeItem(CollectionShape shape, string[] arguments) => [.. shape.Types.Zip(arguments, static (type, text) => type.EncodeArgument(text))];

    /// <summary>Runs a subcommand that modifies the collection.</summary>
    public abstract ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation);

    public abstract Task ImportAsync(ItemImport import, CancellationToken cancellation);

    /// <summary>Yields all current items, and then every change.</summary>
    public abstract IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation);
}

/// <summary>An item of a collection, formatted for output.</summary>
internal sealed record TextRow(params TextField[] Fields);

/// <summary>One field of an item, with its value as human-readable text and as the JSON that an export writes.</summary>
internal sealed record TextField(string Name, string Text, string Json)
{
    public const string ExpiryFieldName = "expiresAt";

    /// <summary>
    /// Whether <c>--json</c> prints <see cref="Json"/> instead of <see cref="Text"/> in quotes. False for built-in numbers and booleans,
    /// because existing scripts expect those values as JSON strings.
    /// </summary>
    public bool IsStructured { get; init; }

    /// <summary>Returns a table row's expiration field, an "ephemeral" field if a session owns the row, or no field if it never expires.</summary>
    public static TextField[] CreateExpiryFields(TableItem row) =>
        row.Owner != 0 ? [new("ephemeral", "ephemeral", "true") { IsStructured = true }] : CreateExpiryFields(row.ExpiresAt);

    /// <summary>Returns the expiration field for a Unix time in milliseconds, where 0 means never.</summary>
    public static TextField[] CreateExpiryFields(long expiresAt)
    {
        var time = DateTimeOffset.FromUnixTimeMilliseconds(expiresAt).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
        return expiresAt != 0 ? [new(ExpiryFieldName, time, $"\"{time}\"")] : [];
    }
}

/// <summary>A change to one item.</summary>
/// <param name="Kind">The kind of change: "added", "changed" or "removed". Tables use "reset", "set", "removed" or "expired".</param>
/// <param name="Row">The new item, or the last value of a removed item.</param>
internal sealed record TextChange(string Kind, TextRow Row)
{
    public static TextChange Create(bool isNew, bool exists, TextRow row) => new(isNew ? "added" : exists ? "changed" : "removed", row);

    public static TextChange Create<T>(Optional<T> oldValue, Optional<T> newValue, Func<T, TextRow> createRow) =>
        Create(!oldValue.HasValue, newValue.HasValue, createRow(newValue.HasValue ? newValue.Value : oldValue.Value!)); // a change has at least one value
}
