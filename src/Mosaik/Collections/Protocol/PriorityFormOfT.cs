using System.Buffers.Binary;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>The order of priorities as bytes: one priority is lower than another if its bytes are, compared one after the other.</summary>
/// <typeparam name="T">The priorities.</typeparam>
internal sealed class PriorityForm<T> : PriorityForm
{
    private const int RankLength = sizeof(ulong);

    private readonly ByteOrder<T> _order = ByteOrders.Of<T>();

    /// <summary>The form of a type.</summary>
    /// <exception cref="NotSupportedException">The type has no order that all members agree on.</exception>
    public static PriorityForm<T> Instance { get; } = new();

    /// <inheritdoc/>
    public override ValueForm Values => ValueForm<T>.Instance;

    /// <summary>Whether orders all have the same length, and no more than eight bytes: then ranks say everything.</summary>
    public bool IsShort => _order.IsShort;

    /// <inheritdoc/>
    /// <remarks>The rank is the first eight bytes; the result has all of them.</remarks>
    public override byte[]? PlaceOf(ReadOnlySpan<byte> priority, out ulong rank)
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
