using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Which entries a merge is about, and what is known of others that merge the same.</summary>
/// <param name="Lost">Those that the other history lacks; none where terms do not name entries.</param>
/// <param name="Touched">The same, and those of which the ending history has some changes, from merges that were not finished.</param>
/// <param name="IsClaimed">Whether somebody has begun to merge some of them, and has not finished.</param>
/// <param name="IsCrossed">Whether something was merged into the ending history that may have reached the other one, too.</param>
internal sealed record MergeScope(VersionVector Lost, VersionVector Touched, bool IsClaimed, bool IsCrossed)
{
    /// <summary>The entries whose changes the other history had when it was fetched; none where terms do not name entries.</summary>
    public VersionVector Known { get; init; } = new();

    /// <summary>The founding of the other history.</summary>
    public UniqueId? Lineage { get; init; }

    /// <summary>Whether there are Rust members.</summary>
    public bool IsMixed { get; init; }

    /// <summary>Whether it is known exactly where the histories part.</summary>
    public bool IsCertain { get; init; }

    /// <summary>Whether terms name entries, so that versions mean the same to all members.</summary>
    public bool HasNames { get; init; }

    /// <summary>Whether the other history may have some of the changes without saying so.</summary>
    public bool MayBeBegun => IsClaimed || IsCrossed || IsMixed || Lost.IsEmpty;
}
