namespace Mosaik.Architecture.Tests;

/// <summary>
/// Code that exists only for Rust members or for <c>Safety.Available</c> is in folders named <c>Rust</c>, <c>Available</c> and <c>Merging</c>.
/// Only the listed types use it, so the rest can be read and changed without knowing it.
/// </summary>
public sealed class BoundaryTests
{
    [Theory]
    [InlineData("Rust", "CallerDriver CanonicalCodec DiscoveryCore FunctionsSubsystem "
        + "ICatchUpHost LogReplayCatchUp LogReplayProvider Network RaftCore RetainedSnapshot SnapshotProvider")]
    [InlineData("Available", "GroupDriver GroupInstance Leadership RaftCore Replicator")]
    [InlineData("Merging", "CollectionDivergence CollectionInstance CollectionMachine CollectionOptions ItemSnapshotStore MapDivergence "
        + "MapReader NetworkCollections PriorityQueueDivergence PriorityQueueReader Replica SetReader SnapshotCatchUp "
        + "SnapshotMessage SnapshotOffer SnapshotProvider TakenSnapshot ValueDivergence ValueReader VecDivergence VecReader")]
    public void Only_the_listed_types_cross_the_boundary(string folder, string allowed)
    {
        var users =
            from type in Modules.Types
            where !IsInside(Modules.NamespaceOf(type)) && type.Dependencies.Any(dependency => IsInside(Modules.NamespaceOf(dependency.Target)))
            select Modules.TopLevelName(type);
        var actual = string.Join(' ', users.Distinct().Order(StringComparer.Ordinal));
        Assert.True(actual == allowed, $"These types use the folders named {folder}: {actual}");

        bool IsInside(string name) => name.Split('.').Contains(folder);
    }
}
