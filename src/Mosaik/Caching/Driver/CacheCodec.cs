using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Caching.Driver;

/// <summary>
/// Encodes and decodes cache messages. Received values are validated here, outside the cache's lock, so that deserializing them on a later
/// read cannot fail.
/// </summary>
/// <param name="keyConverter">The serializer of the keys. It is used only to describe their schema.</param>
/// <param name="valueCodec">The value codec, or null to discard all received values.</param>
/// <param name="onUndecodable">Called when a message contains values that cannot be decoded.</param>
/// <param name="onIncompatible">
/// Called with a description of the conflict when a peer's key or value type is incompatible with the local type.
/// </param>
internal sealed class CacheCodec(PostcardConverter keyConverter, ValueCodec? valueCodec, Action onUndecodable, Action<string> onIncompatible)
    : IDatumCodec<CacheMessage>, ILayoutFallback<CacheMessage>
{
    /// <summary>
    /// The schema of the key and value types, which peers compare to detect incompatible versions. Null if the values are not JSON, and neither
    /// type contains a record, enum or union.
    /// </summary>
    public Layout? Layout { get; } = valueCodec switch
    {
        { Converter: { } converter } => Layout.CreateForCompositeTypes([DescribeKeyType(keyConverter), ("value", LayoutUse.Message, converter)]),
        { JsonContract: { } contract } => JsonLayout.ExtendForMessages(Layout.CreateForCompositeTypes([DescribeKeyType(keyConverter)]), contract),
        _ => Layout.CreateForCompositeTypes([DescribeKeyType(keyConverter)]),
    };

    public void Encode(CacheMessage datum, IBufferWriter<byte> writer) => CacheWire.Encode(datum, writer);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out CacheMessage datum)
    {
        if (!CacheWire.TryDecode(payload, valueCodec, out datum, out var undecodableCount))
            return false;
        if (undecodableCount > 0 && valueCodec is not null)
            onUndecodable();
        return true;
    }

    /// <summary>
    /// Returns the codec for a peer with incompatible types. That codec discards the peer's values, so each write by the peer only
    /// invalidates the local entry with the same key bytes. At worst, this causes a cache miss.
    /// </summary>
    public IDatumCodec<CacheMessage> GetFallbackCodec(string conflict)
    {
        onIncompatible(conflict);
        return new CacheCodec(keyConverter, valueCodec: null, onUndecodable, onIncompatible);
    }

    private static (string, LayoutUse, PostcardConverter) DescribeKeyType(PostcardConverter keyConverter) => ("key", LayoutUse.Key, keyConverter);
}
