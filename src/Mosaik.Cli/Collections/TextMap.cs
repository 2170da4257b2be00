using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a map for <c>mosaik map</c>.</summary>
internal sealed class TextMap<TKey, TValue>(Map<TKey, TValue> map, TextType<TKey> keyType, TextType<TValue> valueType) : TextCollection(map)
    where TKey : notnull
    where TValue : notnull
{
    public override IEnumerable<TextRow> Rows => map.Select(entry => CreateRow(entry.Key, entry.Value));

    public override TextRow? Find(string key)
    {
        var parsedKey = keyType.Parse(key);
        return map.TryGetValue(parsedKey, out var value) ? CreateRow(parsedKey, value) : null;
    }

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "set"
        ? map.SetAsync(keyType.Parse(arguments[0]), valueType.Parse(arguments[1]), cancellation)
        : map.RemoveAsync(keyType.Parse(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["key", "value"],
        item => KeyValuePair.Create(keyType.Read(item, "key"), valueType.Read(item, "value")),
        static item => [TextType.Encode(item.Key), TextType.Encode(item.Value)],
        items => map.SetManyAsync(items, cancellation),
        cancellation);

    public override IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation) =>
        map.WatchAsync(cancellation).SelectMany(static update => update.Changes)
            .Select(change => TextChange.Create(change.Old, change.New, value => CreateRow(change.Key, value)));

    private TextRow CreateRow(TKey key, TValue value) => new(keyType.ToField("key", key), valueType.ToField("value", value));
}
