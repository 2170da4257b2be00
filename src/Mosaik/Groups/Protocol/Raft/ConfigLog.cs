using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Tracks the configuration entries in the Raft log. A configuration takes effect as soon as it is appended, and truncating it restores the
/// previous configuration.
/// </summary>
/// <remarks>Configurations older than the last committed configuration are dropped, because a truncation can never restore them.</remarks>
internal sealed class ConfigLog
{
    private readonly List<(ulong Index, ConfigEntry Entry)> _entries = [];

    /// <summary>The current voter set, committed or not; null before the bootstrap entry.</summary>
    public VoterSet? Current => _entries.Count > 0 ? _entries[^1].Entry.VoterSet : null;

    /// <summary>The last committed voter set; null until the bootstrap entry is committed.</summary>
    public VoterSet? Committed { get; private set; }

    /// <summary>The index of the last configuration entry, or 0 if there is none.</summary>
    public ulong LastIndex => _entries.Count > 0 ? _entries[^1].Index : 0;

    public ConfigEntry? Last => _entries.Count > 0 ? _entries[^1].Entry : null;

    /// <summary>Whether voters were removed without replacement, so that the voter set is below its target size.</summary>
    public bool IsReduced => Last?.IsReduced() == true;

    /// <inheritdoc cref="ReducedVoterSetRules.IsBelowMajority"/>
    public bool IsBelowMajority => Last?.IsBelowMajority() == true;

    /// <inheritdoc cref="ReducedVoterSetRules.GetQuorumSize"/>
    public int QuorumSize => Last?.GetQuorumSize() ?? 0;

    /// <summary>The feature level (the enabled version of the state machine's commands) of the last entry, committed or not.</summary>
    public int Level => Last?.Level ?? 1;

    /// <summary>Whether the last configuration entry, committed or not, marks the group as sealed (read-only for a migration).</summary>
    public bool IsSealed => Last?.IsSealed == true;

    /// <summary>Records an appended configuration entry. Returns false if it is not a valid transition from the current configuration.</summary>
    public bool TryAppend(ulong index, ConfigEntry entry)
    {
        // Only the first entry can bootstrap. Only Activate changes (raises) the feature level, and only Seal toggles IsSealed.
        if (!entry.IsValidTransitionFrom(Current) || (entry.Change == ConfigChangeKind.Bootstrap && index != 1))
            return false;
        var isLevelValid = entry.Change == ConfigChangeKind.Activate ? entry.Level > Level : entry.Level == Level;
        var isSealValid = entry.Change == ConfigChangeKind.Seal ? entry.IsSealed != IsSealed : entry.IsSealed == IsSealed;
        if (!isLevelValid || !isSealValid)
            return false;
        _entries.Add((index, entry));
        return true;
    }

    public void Truncate(ulong entryIndex) => _entries.RemoveAll(e => e.Index >= entryIndex);

    public ConfigEntry? FindEntry(ulong index) => _entries.Find(e => e.Index == index).Entry;

    /// <summary>Replaces all entries with the configuration of a snapshot.</summary>
    public void Reset(ulong index, ConfigEntry? entry)
    {
        _entries.Clear();
        if (entry is not null)
            _entries.Add((index, entry));
    }

    /// <summary>The last configuration entry at or before the commit index.</summary>
    public (LogIndex Index, ConfigEntry Entry)? FindLastCommitted(ulong commitIndex)
    {
        var last = FindLastPosition(commitIndex);
        return last < 0 ? null : (new LogIndex(_entries[last].Index), _entries[last].Entry);
    }

    /// <summary>Updates <see cref="Committed"/> for a new commit index, and drops older configurations.</summary>
    public void Commit(ulong commitIndex)
    {
        var last = FindLastPosition(commitIndex);
        if (last > 0)
        {
            _entries.RemoveRange(0, last);
            last = 0;
        }

        Committed = last < 0 ? null : _entries[last].Entry.VoterSet;
    }

    private int FindLastPosition(ulong index)
    {
        var last = _entries.Count - 1;
        while (last >= 0 && _entries[last].Index > index)
            last--;
        return last;
    }
}
