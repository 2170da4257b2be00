namespace Mosaik.Groups;

/// <summary>Specifies why a call to a group failed.</summary>
public enum OfflineReason
{
    /// <summary>No leader is known.</summary>
    NoLeader,

    /// <summary>This node is a candidate in an election that is in progress.</summary>
    Candidate,

    /// <summary>This node has no valid ticket (credential) for the group.</summary>
    Unauthorized,

    /// <summary>The leader did not acknowledge the forwarded commands in time.</summary>
    ForwardTimeout,

    /// <summary>The term, the leader or this node's role changed before the entry was committed.</summary>
    LeadershipLost,

    /// <summary>The command's log entry was replaced by another entry or by a snapshot.</summary>
    Overwritten,

    /// <summary>A strong query was not answered in time.</summary>
    QueryTimeout,

    /// <summary>This node has not been online in the group yet, so its state may be empty or stale.</summary>
    NotYetOnline,

    /// <summary>
    /// The command was executed, but the state machine's reply is not available, because this node applied the log entry before it could
    /// match the entry to the call, or because an earlier call had the same id. The failure is permanent: a retry cannot return the reply.
    /// </summary>
    ReplyLost,

    /// <summary>
    /// This node is not the leader, and the commands of the call exceed the 64 MiB limit of a message to the leader.
    /// </summary>
    TooLarge,

    /// <summary>
    /// This node has diverged from the group, and its state machine cannot be rebuilt. Leave the group and rejoin with
    /// a factory or an <see cref="IResettable"/> state machine.
    /// </summary>
    Diverged,

    /// <summary>
    /// A command uses a property, enum value, union case or integer range that another member's release does not know. The call will
    /// succeed once all members have been upgraded. This reason is also reported when a required feature level (a version of a built-in
    /// state machine) is not active or cannot be activated yet, and when neither the leader's release nor this node's state can answer a strong query.
    /// </summary>
    UpgradePending,

    /// <summary>
    /// The collection is still being migrated from an earlier collection, or is read-only because it is the source of a migration.
    /// </summary>
    MigrationPending,

    /// <summary>This node's disk is full or does not respond. The node rejoins the group by itself when the disk works again.</summary>
    DiskUnavailable,

    /// <summary>
    /// This node sheds load: writes arrive faster than the group commits them, and have been waiting until their callers canceled them. Nothing was
    /// submitted. A write without a cancellation token never fails for this reason.
    /// </summary>
    Overloaded,
}
