using Mosaik.Groups;
using Mosaik.Quic;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>
/// The random source of a plain (Rust-compatible) member. Its first draw, which selects the member's term stripe, is always 0. Two plain
/// members can therefore lead the same term, like Rust members, which increment terms by one.
/// </summary>
internal sealed class SharedTerms(RandomSource random) : RandomSource
{
    private const ulong Stripes = 1UL << 20;
    private bool _hasStripe;

    /// <summary>Whether plain members may have led a term without knowing of each other.</summary>
    public static bool Contains(Term term) => term.Value % Stripes == 0;

    public override void Fill(Span<byte> destination)
    {
        if (_hasStripe)
            random.Fill(destination);
        else
            destination.Clear();
        _hasStripe = true;
    }
}
