using System.Runtime.CompilerServices;
using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a map for <c>mosaik map</c>.</summary>
internal sealed class TextMap<TKey, TValue>(Map<TKey, TValue> map, TextType<TKey> keys, TextType<TValue> values) : TextCollection(map)
    where TKey : notnull
    where TValue : notnull
{
    public override IEnumerable<TextRow> Rows => map.Select(entry => Row(entry.Key, entry.Value));

    public override TextRow? Find(string key)
    {
        var parsed = keys.Parse(key);
        return map.TryGetValue(parsed, out var value) ? Row(parsed, value) : null;
    }

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "set"
        ? map.SetAsync(keys.Parse(arguments[0]), values.Parse(arguments[1]), cancellation)
        : map.RemoveAsync(keys.Parse(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["key", "value"],
        item => KeyValuePair.Create(keys.Read(item, "key"), values.Read(item, "value")),
        items => map.SetManyAsync(items, cancellation),
        cancellation);

    public override async IAsyncEnumerable<TextChange> WatchAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (var update in map.WatchAsync(cancellation).ConfigureAwait(false))
        {
            foreach (var (key, old, now) in update.Changes)
                yield return TextChange.Of(!old.HasValue, now.HasValue, Row(key, now.HasValue ? now.Value : old.Value!)); // a change has at least one value
        }
    }

    private TextRow Row(TKey key, TValue value) => new(keys.ToField("key", key), values.ToField("value", value));
}
