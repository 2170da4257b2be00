using System.Runtime.CompilerServices;
using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a priority queue for <c>mosaik queue</c>.</summary>
internal sealed class TextQueue<TPriority, TKey, TValue>(
    PriorityQueue<TPriority, TKey, TValue> queue, TextType<TPriority> priorities, TextType<TKey> keys, TextType<TValue> values)
    : TextCollection(queue)
    where TPriority : notnull
    where TKey : notnull
    where TValue : notnull
{
    public override IEnumerable<TextRow> Rows => queue.Select(Row);

    public override TextRow? Find(string key) => queue.Snapshot().TryGet(keys.Parse(key), out var entry) ? Row(entry) : null;

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "set"
        ? queue.SetAsync(priorities.Parse(arguments[0]), keys.Parse(arguments[1]), values.Parse(arguments[2]), cancellation)
        : queue.RemoveAsync(keys.Parse(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["priority", "key", "value"],
        item => new PriorityEntry<TPriority, TKey, TValue>(priorities.Read(item, "priority"), keys.Read(item, "key"), values.Read(item, "value")),
        items => queue.SetManyAsync(items, cancellation),
        cancellation);

    public override async IAsyncEnumerable<TextChange> WatchAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (var update in queue.WatchAsync(cancellation).ConfigureAwait(false))
        {
            foreach (var (_, old, now) in update.Changes)
                yield return TextChange.Of(!old.HasValue, now.HasValue, Row(now.HasValue ? now.Value : old.Value));
        }
    }

    private TextRow Row(PriorityEntry<TPriority, TKey, TValue> entry) =>
        new(priorities.ToField("priority", entry.Priority), keys.ToField("key", entry.Key), values.ToField("value", entry.Value));
}
