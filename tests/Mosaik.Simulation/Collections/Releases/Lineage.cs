namespace Mosaik.Simulation.Collections.Releases;

/// <summary>
/// The versions of one part of a value. Each version is computed from its parent, so the committed versions must form a single chain:
/// a fork is a lost update.
/// </summary>
/// <param name="world">The world.</param>
/// <param name="invariant">The invariant that a lost version violates.</param>
/// <param name="root">The first version.</param>
internal sealed class Lineage(ReleasesWorld world, string invariant, int root)
{
    private readonly Dictionary<int, int> _parents = [];
    private readonly HashSet<int> _rejected = [];

    /// <summary>The latest version that is known to be committed.</summary>
    public int Latest { get; private set; } = root;

    public void Propose(int version, int parent) => _parents.Add(version, parent);

    /// <summary>Records a version that was acknowledged, or that a replica has stored.</summary>
    public void Commit(int version, string witness)
    {
        if (Includes(version, Latest))
            Latest = version;
        else if (!Includes(Latest, version))
            world.FailWithState(invariant, $"{witness} has version {version}, but the committed version {Latest} is neither before nor after it");
        CheckRejected();
    }

    /// <summary>Records a version whose compare-exchange has failed.</summary>
    public void Reject(int version)
    {
        _rejected.Add(version);
        CheckRejected();
    }

    /// <summary>A current read must include a version that was committed before the read began.</summary>
    public void CheckCurrent(int version, int earlier, string witness)
    {
        if (!Includes(version, earlier))
            world.FailWithState(invariant, $"{witness} has version {version}, which lacks the committed version {earlier}");
    }

    private IEnumerable<int> History(int version)
    {
        do
            yield return version;
        while (_parents.TryGetValue(version, out version));
    }

    private bool Includes(int version, int earlier) => History(version).Contains(earlier);

    private void CheckRejected()
    {
        foreach (var version in History(Latest).Where(_rejected.Contains))
            world.FailWithState(Ledger.SameResult, $"version {version} is committed, although its compare-exchange failed on the caller's node");
    }
}
