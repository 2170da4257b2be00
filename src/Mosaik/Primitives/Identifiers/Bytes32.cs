using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Primitives;

/// <summary>The storage of every identifier: 32 inline bytes with equality, unsigned lexicographic order and a span view.</summary>
[StructLayout(LayoutKind.Sequential, Size = Length)]
internal readonly record struct Bytes32
{
    public const int Length = 32;

    // The fields hold the raw bytes without endianness conversion, so that the struct can be reinterpreted as a byte span.
    private readonly ulong _word0;
    private readonly ulong _word1;
    private readonly ulong _word2;
    private readonly ulong _word3;

    public Bytes32(ReadOnlySpan<byte> bytes) => this = MemoryMarshal.Read<Bytes32>(bytes);

    [UnscopedRef]
    public ReadOnlySpan<byte> AsSpan() => MemoryMarshal.AsBytes(new ReadOnlySpan<Bytes32>(in this));

    public bool Equals(Bytes32 other) => _word0 == other._word0 && _word1 == other._word1 && _word2 == other._word2 && _word3 == other._word3;

    // Most ids are already uniformly distributed, but ids created from integers are mostly zeros. Hash all four words to cover both cases.
    public override int GetHashCode() => HashCode.Combine(_word0, _word1, _word2, _word3);

    public int CompareBytes(Bytes32 other)
    {
        if (_word0 != other._word0)
            return Compare(_word0, other._word0);
        if (_word1 != other._word1)
            return Compare(_word1, other._word1);
        if (_word2 != other._word2)
            return Compare(_word2, other._word2);
        return Compare(_word3, other._word3);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Compare(ulong x, ulong y) => BitConverter.IsLittleEndian
        ? BinaryPrimitives.ReverseEndianness(x).CompareTo(BinaryPrimitives.ReverseEndianness(y))
        : x.CompareTo(y);
}
