using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a set for <c>mosaik set</c>.</summary>
internal sealed class TextSet<T>(Set<T> set, TextType<T> elementType) : TextCollection(set)
    where T : notnull
{
    public override IEnumerable<TextRow> Rows => set.Select(CreateRow);

    public override TextRow? Find(string key) => set.Contains(elementType.Parse(key)) ? CreateRow(elementType.Parse(key)) : null;

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "add"
        ? set.AddAsync(elementType.Parse(arguments[0]), cancellation)
        : set.RemoveAsync(elementType.Parse(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["element"],
        item => elementType.Read(item, "element"),
        static item => [TextType.Encode(item)],
        items => set.AddManyAsync(items, cancellation),
        cancellation);

    public override IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation) =>
        set.WatchAsync(cancellation).SelectMany(static update => update.Changes)
            .Select(change => TextChange.Create(isNew: change.IsAdded, exists: change.IsAdded, CreateRow(change.Element)));

    private TextRow CreateRow(T element) => new(elementType.ToField("element", element));
}
