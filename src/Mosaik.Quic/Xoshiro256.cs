using System.Buffers.Binary;
using System.Numerics;

namespace Mosaik.Quic;

/// <summary>The xoshiro256** generator. It is fast and reproducible, but not cryptographic. Its state must not be all zeros.</summary>
internal sealed class Xoshiro256(ulong s0, ulong s1, ulong s2, ulong s3) : RandomSource
{
    /// <summary>Creates an independent generator, so that its draws do not shift those of its parent.</summary>
    public static Xoshiro256 Fork(RandomSource parent) => new(parent.NextUInt64(), parent.NextUInt64(), parent.NextUInt64(), parent.NextUInt64() | 1);

    /// <inheritdoc/>
    public override void Fill(Span<byte> destination)
    {
        Span<byte> word = stackalloc byte[sizeof(ulong)];
        while (!destination.IsEmpty)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(word, Next());
            var length = Math.Min(word.Length, destination.Length);
            word[..length].CopyTo(destination);
            destination = destination[length..];
        }
    }

    private ulong Next()
    {
        var result = BitOperations.RotateLeft(s1 * 5, 7) * 9;
        var t = s1 << 17;
        s2 ^= s0;
        s3 ^= s1;
        s1 ^= s2;
        s0 ^= s3;
        s2 ^= t;
        s3 = BitOperations.RotateLeft(s3, 45);
        return result;
    }
}
