using System.Buffers.Binary;
using System.Numerics;

namespace Mosaik.Quic;

/// <summary>The xoshiro256** generator. It is fast and reproducible, but not cryptographic. Its state must not be all zeros.</summary>
internal sealed class Xoshiro256(ulong s0, ulong s1, ulong s2, ulong s3) : RandomSource
{
    private ulong _s0 = s0, _s1 = s1, _s2 = s2, _s3 = s3;

    /// <summary>
    /// Creates a generator that is seeded from <paramref name="parent"/>. Using the new generator does not affect the parent's sequence.
    /// </summary>
    public static Xoshiro256 Fork(RandomSource parent) => new(parent.NextUInt64(), parent.NextUInt64(), parent.NextUInt64(), parent.NextUInt64() | 1);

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
        var result = BitOperations.RotateLeft(_s1 * 5, 7) * 9;
        var t = _s1 << 17;
        _s2 ^= _s0;
        _s3 ^= _s1;
        _s1 ^= _s2;
        _s0 ^= _s3;
        _s2 ^= t;
        _s3 = BitOperations.RotateLeft(_s3, 45);
        return result;
    }
}
