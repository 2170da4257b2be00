using System.Globalization;
using Mosaik.Collections;
using Mosaik.Collections.Protocol.Tables;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Cli.Collections;

/// <summary>A collection whose content is text.</summary>
internal abstract class TextCollection(CollectionReader reader)
{
    /// <summary>The collection.</summary>
    public CollectionReader Reader => reader;

    /// <summary>All there is.</summary>
    public abstract IEnumerable<TextRow> Rows { get; }

    /// <summary>The items of an export.</summary>
    public virtual IEnumerable<TextRow> ExportedRows => Rows;

    /// <summary>Receives the layout of the members' types, once the collection is online.</summary>
    public virtual void Describe(Layout? layout)
    {
        // Only a table needs more than the JSON forms of its types.
    }

    /// <summary>What a key, or a position, has; null = nothing.</summary>
    public abstract TextRow? Find(string key);

    /// <summary>Carries out what changes it.</summary>
    public abstract ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation);

    /// <summary>Adds the items of a file.</summary>
    public abstract Task ImportAsync(ItemImport import, CancellationToken cancellation);

    /// <summary>All there is, then whatever changes.</summary>
    public abstract IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation);
}

/// <summary>An item.</summary>
internal sealed record TextRow(params TextPart[] Parts);

/// <summary>One field of an item.</summary>
/// <param name="Name">The name of the field.</param>
/// <param name="Text">Its value for people.</param>
/// <param name="Json">Its value in an export.</param>
internal sealed record TextPart(string Name, string Text, string Json)
{
    /// <summary>The name of the field with the expiration time of a row.</summary>
    public const string Expiry = "expiresAt";

    /// <summary>Whether <c>--json</c> prints <see cref="Json"/>. Scripts depend on getting the text of a number or boolean as a string.</summary>
    public bool IsStructured { get; init; }

    /// <summary>The field that says when a row of a table expires, if it does.</summary>
    public static TextPart[] ExpiryOf(TableItem row) => row.Owner != 0 ? [new("ephemeral", "ephemeral", "true") { IsStructured = true }] : ExpiryOf(row.ExpiresAt);

    /// <summary>The same for a Unix time in milliseconds, where 0 means never.</summary>
    public static TextPart[] ExpiryOf(long expiresAt)
    {
        var time = DateTimeOffset.FromUnixTimeMilliseconds(expiresAt).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
        return expiresAt != 0 ? [new(Expiry, time, $"\"{time}\"")] : [];
    }
}

/// <summary>What has become of an item.</summary>
/// <param name="Kind">added, changed or removed; for a table: reset, set, removed or expired.</param>
/// <param name="Row">The item, as it is or last was.</param>
internal sealed record TextChange(string Kind, TextRow Row)
{
    /// <summary>A change between two values, either of which may be missing.</summary>
    public static TextChange Of(bool isNew, bool isThere, TextRow row) => new(isNew ? "added" : isThere ? "changed" : "removed", row);
}
