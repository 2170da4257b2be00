namespace Mosaik.Simulation.Collections.Splits;

/// <summary>Checks the result of a run against its writes. Keys and values are those of the <see cref="CausalModel"/>.</summary>
internal interface ISplitsOracle
{
    /// <summary>Records that a node which reads <paramref name="seen"/> starts a write. Returns the handler of its outcome.</summary>
    Action<WriteOutcome> OnWriting(int node, ulong key, ulong seen, ulong value);

    /// <summary>Checks the state on which all members have converged.</summary>
    void CheckFinal(List<KeyValuePair<ulong, ulong>> items);
}

/// <summary>The outcome of a write that may have been committed.</summary>
/// <param name="Revision">The revision that acknowledged the write; null if the outcome is unknown.</param>
/// <param name="MayBeResent">Whether the write may have been sent to two leaders.</param>
internal sealed record WriteOutcome(ulong? Revision, bool MayBeResent);
