namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>The position in the log that a snapshot covers.</summary>
/// <param name="Cursor">The last applied entry.</param>
/// <param name="Configuration">In Majority mode, the configuration entry that is in effect at that position, and its index.</param>
/// <param name="IsConsistent">False if the state machine has diverged from the leader's log, or the group has stopped.</param>
/// <param name="IsUnloaded">Whether the state machine has discarded its data to free memory. If so, no snapshot may be taken.</param>
internal readonly record struct SnapshotPoint(LogCursor Cursor, (LogIndex Index, ConfigEntry Entry)? Configuration, bool IsConsistent, bool IsUnloaded = false);
