using System.Numerics;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// The reference model of merging: all writes of a run in their causal order, and the values that a key may have. A write supersedes the
/// writes to its key that happened before it, and a key must have the value of a write that no known write supersedes.
/// </summary>
/// <remarks>
/// A set of writes is a bit mask. A set element is a key with the value 1, and so is an element of a <c>Vec</c>. A single value has the key 0.
/// </remarks>
internal sealed class CausalModel
{
    /// <summary>The value of a key that does not exist.</summary>
    public const ulong Absent = 0;

    private readonly SortedDictionary<ulong, List<CausalWrite>> _writes = [];
    private int _count;
    private BigInteger _choices;

    public IEnumerable<ulong> Keys => _writes.Keys;

    /// <summary>The rule of docs/protocol/merging.md for two sides that have exchanged nothing since the fork point.</summary>
    /// <param name="atFork">The value at the fork point.</param>
    /// <param name="losing">The values that the key has had on the losing side, the last one first.</param>
    /// <param name="winning">The value on the winning side.</param>
    public static ulong ThreeWay(ulong atFork, IReadOnlyList<ulong> losing, ulong winning) =>
        losing[0] != atFork && (winning == atFork || winning == Absent || losing.Contains(winning)) ? losing[0] : winning;

    /// <summary>Records a write that happened after a set of other writes.</summary>
    public CausalWrite Add(ulong key, ulong value, BigInteger past)
    {
        var write = new CausalWrite(BigInteger.One << _count++, value) { Past = past };
        WritesTo(key).Add(write);
        return write;
    }

    /// <summary>The write of a value and the writes that it supersedes. The set is empty if several writes have that value.</summary>
    public BigInteger OriginOf(ulong key, ulong value) =>
        WritesTo(key).FindAll(w => w.Value == value && !w.IsIn(_choices)) is [{ Bit.IsZero: false } only] ? only.Bit | (only.Past & MaskOf(key)) : BigInteger.Zero;

    /// <summary>Allows a value without requiring it, such as the choice of a merge that lacks the order, until a later write replaces it.</summary>
    public BigInteger AddChoice(ulong key, ulong value)
    {
        var bit = Add(key, value, BigInteger.Zero).Bit;
        _choices |= bit;
        return bit;
    }

    /// <summary>All writes to a key.</summary>
    public BigInteger MaskOf(ulong key) => WritesTo(key).Aggregate(BigInteger.Zero, static (all, w) => all | w.Bit);

    /// <summary>The values that a key may have in a state that includes at least the known writes.</summary>
    public List<ulong> Allowed(ulong key, BigInteger known)
    {
        // Sides that resolve conflicts independently can each discard the write that the other side keeps, or a successor of that write.
        // If every latest write has lost in this way, only the winners of those conflicts still exist.
        var latest = Latest(key, known);
        var isCyclic = latest.TrueForAll(w => !w.IsIn(known & ~_choices) || w.LostTo.Count > 0);
        return [.. latest.Select(static w => w.Value), .. isCyclic ? latest.SelectMany(static w => w.LostTo) : []];
    }

    /// <summary>Records that a merge of the known writes has chosen a value. A choice among the latest writes resolves their conflict.</summary>
    public void OnResolved(ulong key, BigInteger known, ulong value)
    {
        var latest = Latest(key, known);
        if (!latest.Exists(w => w.Value == value))
            return;
        foreach (var write in latest.Where(w => w.IsIn(known) && w.Value != value))
            write.LostTo.Add(value);
    }

    private List<CausalWrite> Latest(ulong key, BigInteger known)
    {
        var included = WritesTo(key).FindAll(w => w.IsIn(known & ~_choices));
        var superseded = included.Aggregate(BigInteger.Zero, static (all, w) => all | w.Past);
        return WritesTo(key).FindAll(w => w.Bit.IsZero ? included.Count == 0 : !w.IsIn(superseded));
    }

    // The first write stands for the initial absence of the key, which every other write supersedes.
    private List<CausalWrite> WritesTo(ulong key) =>
        _writes.TryGetValue(key, out var writes) ? writes : _writes[key] = [new CausalWrite(BigInteger.Zero, Absent)];
}

/// <summary>A committed change of one key. A call that two sides of a partition have committed is two writes.</summary>
internal sealed class CausalWrite(BigInteger bit, ulong value)
{
    public BigInteger Bit => bit;

    public ulong Value => value;

    /// <summary>The writes that happened before: those earlier in the same log, and those that the caller's node had applied.</summary>
    public BigInteger Past { get; set; }

    /// <summary>The values of the concurrent writes that merges have preferred.</summary>
    public List<ulong> LostTo { get; } = [];

    public bool IsIn(BigInteger writes) => !(writes & bit).IsZero;
}
