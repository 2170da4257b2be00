namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The roster entries of the log: the last one is in force from the moment it is in the log, and truncation brings the
/// one before it back.
/// </summary>
/// <remarks>What lies before the last committed one is forgotten: nothing committed is ever truncated.</remarks>
internal sealed class ConfigLog
{
    private readonly List<(ulong Index, ConfigEntry Entry)> _entries = [];

    /// <summary>The roster in force; null before the founding entry.</summary>
    public VoterSet? Current => _entries.Count > 0 ? _entries[^1].Entry.VoterSet : null;

    /// <summary>The last committed roster; null before the founding is committed.</summary>
    public VoterSet? Committed { get; private set; }

    /// <summary>The index of the entry in force; 0 when there is none.</summary>
    public ulong LastIndex => _entries.Count > 0 ? _entries[^1].Index : 0;

    /// <summary>The entry in force.</summary>
    public ConfigEntry? Last => _entries.Count > 0 ? _entries[^1].Entry : null;

    /// <summary>Takes an entry of the log in; false when it may not follow the roster in force.</summary>
    public bool TryAppend(ulong index, ConfigEntry entry)
    {
        // Only the first entry of all can be the founding one.
        if (!entry.Follows(Current) || (entry.Change == ConfigChangeKind.Bootstrap && index != 1))
            return false;
        _entries.Add((index, entry));
        return true;
    }

    public void Truncate(ulong at) => _entries.RemoveAll(e => e.Index >= at);

    /// <summary>The entry at an index, if it is about the roster.</summary>
    public ConfigEntry? At(ulong index)
    {
        foreach ((var at, var entry) in _entries)
        {
            if (at == index)
                return entry;
        }

        return null;
    }

    /// <summary>Everything anew, from an installed state.</summary>
    public void Reset(ulong index, ConfigEntry? entry)
    {
        _entries.Clear();
        if (entry is not null)
            _entries.Add((index, entry));
    }

    /// <summary>The last entry that is committed.</summary>
    public (LogIndex Index, ConfigEntry Entry)? LastCommitted(ulong committed)
    {
        var last = LastUpTo(committed);
        return last < 0 ? null : (new LogIndex(_entries[last].Index), _entries[last].Entry);
    }

    /// <summary>Everything up to an index is committed: what lies before its last entry is forgotten.</summary>
    public void Commit(ulong committed)
    {
        var last = LastUpTo(committed);
        if (last > 0)
        {
            _entries.RemoveRange(0, last);
            last = 0;
        }

        Committed = last < 0 ? null : _entries[last].Entry.VoterSet;
    }

    private int LastUpTo(ulong index)
    {
        var last = _entries.Count - 1;
        while (last >= 0 && _entries[last].Index > index)
            last--;
        return last;
    }
}
