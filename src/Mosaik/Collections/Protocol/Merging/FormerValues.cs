namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// What keys have had for a time in a history that has ended on this member. A member that left that history early still has such values,
/// and its own may be the one that goes on. They stand in for versions where a Rust member has led a term.
/// </summary>
internal sealed class FormerValues
{
    /// <summary>More are not kept: about 3 MiB.</summary>
    private const int MaxCount = 65_536;

    private HashSet<UInt128> _values = [];
    private ulong _anchor;

    /// <summary>A history has ended, and another one goes on from an index.</summary>
    /// <param name="values">By <see cref="Replay.HashOf"/>.</param>
    /// <param name="anchor">The index.</param>
    public void Keep(HashSet<UInt128> values, ulong anchor) => (_values, _anchor) = (values.Count <= MaxCount ? values : [], anchor);

    /// <summary>Those that a history which parts at an index can have from there. One that parts later has chosen its values by itself.</summary>
    public IEnumerable<UInt128> Before(ulong parting) => parting < _anchor ? _values : [];
}
