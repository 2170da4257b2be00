using System.IO.Hashing;
using System.Text;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>
/// A seeded random generator (xoshiro256** by Blackman and Vigna, seeded by SplitMix64) that produces the same sequence
/// on every platform and in every release. It is not thread-safe.
/// </summary>
/// <remarks>
/// A simulation has one seed and derives named streams from it with <see cref="Stream"/>, so that an extra draw from
/// one stream does not change the others.
/// </remarks>
public sealed class SimulationRandom : RandomSource
{
    private readonly Xoshiro256 _generator;

    /// <summary>Creates a generator from a seed.</summary>
    /// <param name="seed">Any number.</param>
    public SimulationRandom(ulong seed)
    {
        Seed = seed;
        _generator = new Xoshiro256(SplitMix(ref seed), SplitMix(ref seed), SplitMix(ref seed), SplitMix(ref seed));
    }

    /// <summary>The seed that the generator was created with.</summary>
    public ulong Seed { get; }

    /// <summary>
    /// Derives an independent generator for one purpose, such as <c>net</c>, <c>clock</c>, <c>node/3</c> or
    /// <c>keys</c>.
    /// </summary>
    /// <param name="name">The purpose.</param>
    /// <returns>A generator whose sequence depends only on the seed and the name, and not on earlier draws.</returns>
    public SimulationRandom Stream(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        var mixed = Seed ^ XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name));
        return new SimulationRandom(SplitMix(ref mixed));
    }

    /// <inheritdoc/>
    public override void Fill(Span<byte> destination) => _generator.Fill(destination);

    private static ulong SplitMix(ref ulong state)
    {
        state += 0x9e3779b97f4a7c15;
        var z = state;
        z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
        z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
        return z ^ (z >> 31);
    }
}
