namespace Mosaik.Groups;

/// <summary>Specifies what a call with <see cref="CallOptions"/> does when the leader fails before the call's outcome is known.</summary>
public enum RetryPolicy
{
    /// <summary>
    /// The call is retried only if the new leader's log proves that the command was not executed, so the command is executed at most once.
    /// If the log contains an identical entry that could belong to either this call or another call, the call fails with
    /// <see cref="OfflineOutcome.Unknown"/>.
    /// </summary>
    IfNotExecuted,

    /// <summary>
    /// The call is always retried, so the command may be executed more than once. Use this policy only for idempotent commands.
    /// </summary>
    Idempotent,
}
