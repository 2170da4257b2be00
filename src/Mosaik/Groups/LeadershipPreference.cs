namespace Mosaik.Groups;

/// <summary>Specifies how willing a node is to become leader. A state machine may change it at run time.</summary>
public readonly record struct LeadershipPreference
{
    private readonly int _factorMinusOne; // so that the default value has the factor 1

    private LeadershipPreference(int factorMinusOne, bool isObserver)
    {
        _factorMinusOne = factorMinusOne;
        IsObserver = isObserver;
    }

    /// <summary>Gets the default preference: the node is as likely to become leader as any other member.</summary>
    public static LeadershipPreference Normal => default;

    /// <summary>
    /// Gets the preference of a node that replicates the log and serves data to other members, but normally neither votes nor becomes leader.
    /// </summary>
    /// <remarks>
    /// The exception is a node that is already a voter under <see cref="Safety.Majority(int)"/>. It still votes, and becomes leader if no other
    /// voter has all committed entries.
    /// </remarks>
    public static LeadershipPreference Observer => new(0, isObserver: true);

    /// <summary>Gets whether this preference is <see cref="Observer"/>.</summary>
    public bool IsObserver { get; }

    /// <summary>
    /// An observer that becomes leader only as a last resort, when every candidate is missing entries from the observer's log.
    /// </summary>
    internal static LeadershipPreference LastResort => new(0, isObserver: true) { IsLastResort = true };

    internal bool IsLastResort { get; private init; }

    /// <summary>Gets the multiplier for the node's election timeouts, which is 1 for <see cref="Normal"/>.</summary>
    public int Factor => _factorMinusOne + 1;

    /// <summary>
    /// Creates the preference of a node that is less likely to become leader, because it waits longer before it starts
    /// an election.
    /// </summary>
    /// <param name="factor">The multiplier for the node's election timeouts. It must be at least 1.</param>
    /// <returns>The preference.</returns>
    public static LeadershipPreference Reluctant(int factor = 3)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(factor, 1);
        return new LeadershipPreference(factor - 1, isObserver: false);
    }

    /// <inheritdoc/>
    public override string ToString() => IsObserver ? "observer" : Factor == 1 ? "normal" : $"reluctant ({Factor} x)";
}
