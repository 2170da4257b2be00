using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a priority queue for <c>mosaik queue</c>.</summary>
internal sealed class TextQueue<TPriority, TKey, TValue>(
    PriorityQueue<TPriority, TKey, TValue> queue, TextType<TPriority> priorityType, TextType<TKey> keyType, TextType<TValue> valueType)
    : TextCollection(queue)
    where TPriority : notnull
    where TKey : notnull
    where TValue : notnull
{
    public override IEnumerable<TextRow> Rows => queue.Select(CreateRow);

    public override TextRow? Find(string key) => queue.Snapshot().TryGet(keyType.Parse(key), out var entry) ? CreateRow(entry) : null;

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "set"
        ? queue.SetAsync(priorityType.Parse(arguments[0]), keyType.Parse(arguments[1]), valueType.Parse(arguments[2]), cancellation)
        : queue.RemoveAsync(keyType.Parse(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["priority", "key", "value"],
        item => new PriorityEntry<TPriority, TKey, TValue>(priorityType.Read(item, "priority"), keyType.Read(item, "key"), valueType.Read(item, "value")),
        static item => [TextType.Encode(item.Priority), TextType.Encode(item.Key), TextType.Encode(item.Value)],
        items => queue.SetManyAsync(items, cancellation),
        cancellation);

    public override IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation) =>
        queue.WatchAsync(cancellation).SelectMany(static update => update.Changes)
            .Select(change => TextChange.Create(change.Old, change.New, CreateRow));

    private TextRow CreateRow(PriorityEntry<TPriority, TKey, TValue> entry) =>
        new(priorityType.ToField("priority", entry.Priority), keyType.ToField("key", entry.Key), valueType.ToField("value", entry.Value));
}
