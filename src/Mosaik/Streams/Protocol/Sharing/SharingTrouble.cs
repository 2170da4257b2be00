using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>Why a message has not been finished for a long time.</summary>
internal enum StuckCause
{
    Failing,
    Unreadable,
    Hanging,
}

/// <summary>The failures that currently delay one producer's messages for a shared subscription.</summary>
/// <param name="Stuck">A message that has failed or blocked the writers for <see cref="SharingCore.StuckTime"/>, as a noun phrase, and the cause.</param>
/// <param name="Resting">A member that has returned its keys, and whether the reason is its node's readiness.</param>
internal sealed record SharingTrouble((string Message, StuckCause Cause)? Stuck, (PeerId Id, bool IsUnready)? Resting)
{
    /// <summary>Returns the findings.</summary>
    /// <param name="subject">The subscription, as a noun phrase without an article.</param>
    public IEnumerable<Finding> Diagnose(string subject)
    {
        if (Stuck is var (message, cause))
        {
            var (problem, fix) = cause switch
            {
                StuckCause.Failing => ("has kept failing for more than 30 s", "Look for the exception in the member's log, and repair the handler or what it depends on. "
                    + "To give such messages up, set MaxAttempts."),
                StuckCause.Unreadable => ("has found no member that can read it for more than 30 s", "Update the members, or raise their MaxDatumBytes."),
                _ => ("is unfinished, and the writers have waited for it for more than 30 s", "Check whether the handler hangs, and set Timeout to cancel such an attempt. "
                    + "If it is only slow, raise Concurrency or BufferSize."),
            };
            yield return new Finding(
                "subscription-stuck", FindingLevel.Degraded, $"A message of the {subject} is stuck.", $"The {message} {problem}.",
                "Later messages of its key wait. Writes wait too once the member's buffer is full.", fix);
        }

        if (Resting is var (member, isUnready))
        {
            yield return new Finding(
                "subscription-member-rests", FindingLevel.Notice, $"A member of the {subject} has returned its keys.",
                isUnready ? $"The node of member {member:N} is not ready." : $"The handler of member {member:N} has failed without any success.",
                "The other members handle its share.", "Look for the cause in that member's log. It gets its keys back by itself.");
        }
    }
}
