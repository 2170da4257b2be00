using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>Where a run may break the rule of merging: the limits that docs/collections.md names.</summary>
/// <param name="plan">The run.</param>
/// <param name="firstSplit">When the network is divided for the first time.</param>
internal sealed class SplitsExcuses(SplitsPlan plan, TimeSpan firstSplit)
{
    private bool _hasFetchedFromPlain;
    private bool _hasPlainFetched;
    private bool _hasLedPlainInVain;

    /// <summary>Whether a Rust member has led when the network was divided.</summary>
    public bool WasLedByPlain { get; set; }

    /// <summary>
    /// The term of a Rust leader names no entries, so a member that comes late compares values: it may bring one that was removed since.
    /// So does a newcomer whose log has not kept what was written since it came.
    /// </summary>
    public bool MayBringRemoved => (WasLedByPlain || (plan.Newcomer >= 0 && plan.OutgrowsTheLog)) && plan.Splits is [{ Late: >= 0 }];

    /// <summary>A Rust leader does not tell whose turn it is, so that members of two parts that give way may both append.</summary>
    public bool MayAppendTwice => _hasFetchedFromPlain && plan.Splits[0].Parts.Distinct().Count() > 2;

    /// <summary>A member has fetched the state of its leader after the first split.</summary>
    public void OnFetched(int node, bool isLedByPlain)
    {
        if (plan.Plain.Contains(node))
            _hasPlainFetched |= !isLedByPlain;
        else if (isLedByPlain)
            (_hasFetchedFromPlain, _hasLedPlainInVain) = (true, _hasLedPlainInVain || (_hasPlainFetched && !_hasFetchedFromPlain));
    }

    /// <summary>Whether a write can have got to a Rust member whose answer was cut off. That one does not say so later.</summary>
    public bool MayHaveReachedPlain(TimeSpan beganAt, TimeSpan endedAt) =>
        plan.Plain.Count > 0 && beganAt <= firstSplit && endedAt >= firstSplit - (2 * plan.MaxLatency);

    /// <summary>Until when the writes of a member have to be there in the end; null = all of them.</summary>
    public TimeSpan? KeptUntil(int writer, bool isRemoved) =>
        !plan.Plain.Contains(writer) && IsMergedForCertain(isRemoved) ? null
        : writer == plan.Newcomer || plan.Plain.Contains(plan.Newcomer) ? TimeSpan.Zero
        : firstSplit - TimeSpan.FromSeconds(1);

    /// <summary>
    /// Rust members do not merge. As leaders they do not say where the histories part. Others know that exactly if they have been among themselves,
    /// and have given their state to no Rust member. Else they know it roughly, if all were lost at once: too little for what is changed back and forth.
    /// Nor do values tell a late member which of two changes of a set's element is the later one.
    /// </summary>
    private bool IsMergedForCertain(bool isRemoved) =>
        _hasFetchedFromPlain
            ? (plan.HasPlainPart && !_hasLedPlainInVain) || (plan is { Splits: [{ Late: < 0 }], Newcomer: < 0, Subject: not SetSubject } && !isRemoved)
            : !(WasLedByPlain && plan is { Splits: [{ Late: >= 0 }], Subject: SetSubject });
}
