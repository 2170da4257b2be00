using System.Buffers.Binary;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>Orders priorities lexicographically by their order-preserving encoding.</summary>
/// <typeparam name="T">The priorities.</typeparam>
internal sealed class PriorityForm<T> : PriorityForm
{
    private const int RankLength = sizeof(ulong);

    private readonly ByteOrder<T> _order = ByteOrders.Of<T>();

    /// <summary>The shared instance.</summary>
    /// <exception cref="NotSupportedException">The type has no order that all members agree on.</exception>
    public static PriorityForm<T> Instance { get; } = new();

    /// <inheritdoc/>
    public override ValueForm Values => ValueForm<T>.Instance;

    /// <summary>
    /// Whether all encodings have the same length of at most eight bytes, so that the rank (a 64-bit sort key) alone determines the order.
    /// </summary>
    public bool IsShort => _order.IsShort;

    /// <inheritdoc/>
    /// <remarks>The rank is the first eight bytes of the encoding, and the tie-breaker is the whole encoding.</remarks>
    public override byte[]? SortKeyOf(ReadOnlySpan<byte> priority, out ulong rank)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            _order.Write(ref writer, ValueForm<T>.Instance.Decode(priority));
            var order = writer.Written;
            Span<byte> first = stackalloc byte[RankLength];
            first.Clear();
            order[..Math.Min(order.Length, RankLength)].CopyTo(first);
            rank = BinaryPrimitives.ReadUInt64BigEndian(first);
            return IsShort ? null : order.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }
}
