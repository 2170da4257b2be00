using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections.Protocol.Caching;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Caching;

/// <summary>The messages of a cache as datums. Values are checked here, once and outside the lock, so that no read can fail.</summary>
/// <param name="values">The type of the values.</param>
/// <param name="refused">Told when a message has values that are not of it.</param>
internal sealed class CacheCodec(ValueCodec values, Action refused) : IDatumCodec<CacheMessage>
{
    public void Encode(CacheMessage datum, IBufferWriter<byte> writer) => CacheWire.Encode(datum, writer);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out CacheMessage datum)
    {
        if (!CacheWire.TryDecode(payload, values, out datum, out var count))
            return false;
        if (count > 0)
            refused();
        return true;
    }
}
