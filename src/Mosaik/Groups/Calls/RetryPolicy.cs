namespace Mosaik.Groups;

/// <summary>Specifies what a call with <see cref="CallOptions"/> does when its leader fails before the outcome is known.</summary>
public enum RetryPolicy
{
    /// <summary>
    /// The call is retried only if the new leader's log proves that it was not executed, so it is executed at most once. If the log
    /// has an equal entry that may belong to another call, it fails with <see cref="OfflineOutcome.Unknown"/>.
    /// </summary>
    IfNotExecuted,

    /// <summary>The call is always retried, so it may be executed more than once. Use it for commands whose repetition is harmless.</summary>
    Idempotent,
}
