using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>A collection whose content is text.</summary>
internal abstract class TextCollection(CollectionReader reader)
{
    /// <summary>The collection.</summary>
    public CollectionReader Reader => reader;

    /// <summary>All there is.</summary>
    public abstract IEnumerable<TextRow> Rows { get; }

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
    /// <summary>Whether <c>--json</c> prints <see cref="Json"/>. Scripts depend on getting the text of a number or boolean as a string.</summary>
    public bool IsStructured { get; init; }
}

/// <summary>What has become of an item.</summary>
/// <param name="Kind">added, changed or removed.</param>
/// <param name="Row">The item, as it is or last was.</param>
internal sealed record TextChange(string Kind, TextRow Row)
{
    /// <summary>A change between two values, either of which may be missing.</summary>
    public static TextChange Of(bool isNew, bool isThere, TextRow row) => new(isNew ? "added" : isThere ? "changed" : "removed", row);
}
