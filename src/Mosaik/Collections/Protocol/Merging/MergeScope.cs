namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Which entries a merge is about, and what is known of others that merge the same.</summary>
/// <param name="Lost">Those that the other history lacks; none where terms do not name entries.</param>
/// <param name="Touched">The same, and those of which the ending history has some changes, from merges that were not finished.</param>
/// <param name="IsClaimed">Whether somebody has begun to merge some of them, and has not finished.</param>
/// <param name="IsCrossed">Whether something was merged into the ending history that may have reached the other one, too.</param>
/// <param name="IsCertain">Whether it is known exactly where the histories part.</param>
internal sealed record MergeScope(VersionVector Lost, VersionVector Touched, bool IsClaimed, bool IsCrossed, bool IsCertain)
{
    /// <summary>Whether the other history may have some of the changes without saying so.</summary>
    public bool MayBeBegun => IsClaimed || IsCrossed || Lost.IsEmpty;
}
