using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Caching.Driver;

/// <summary>The stream codec of cache messages. Values are validated here, once and outside the lock, so that later reads cannot fail.</summary>
/// <param name="keys">The converter of the keys.</param>
/// <param name="values">The codec of the values; null to treat all values as misses.</param>
/// <param name="onUndecodable">Is called for a message with values that cannot be decoded.</param>
/// <param name="onIncompatible">Is called with the conflict when a peer's keys or values would be misread.</param>
internal sealed class CacheCodec(PostcardConverter keys, ValueCodec? values, Action onUndecodable, Action<string> onIncompatible)
    : IDatumCodec<CacheMessage>, ILayoutFallback<CacheMessage>
{
    public Layout? Layout { get; } = values?.Converter is { } converter
        ? Layout.OfTypesWithMembers([KeyRole(keys), ("value", LayoutUse.Message, converter)])
        : Layout.OfTypesWithMembers([KeyRole(keys)]);

    public void Encode(CacheMessage datum, IBufferWriter<byte> writer) => CacheWire.Encode(datum, writer);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out CacheMessage datum)
    {
        if (!CacheWire.TryDecode(payload, values, out datum, out var count))
            return false;
        if (count > 0 && values is not null)
            onUndecodable();
        return true;
    }

    /// <summary>A write of a peer with other types still invalidates the entry whose key has the same bytes, which at worst causes a miss.</summary>
    public IDatumCodec<CacheMessage> CodecFor(string conflict)
    {
        onIncompatible(conflict);
        return new CacheCodec(keys, null, onUndecodable, onIncompatible);
    }

    private static (string, LayoutUse, PostcardConverter) KeyRole(PostcardConverter keys) => ("key", LayoutUse.Key, keys);
}
