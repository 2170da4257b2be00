using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>The findings about shared subscriptions. A loss degrades the status, whereas a delay is a notice.</summary>
internal static class SharingHealth
{
    /// <summary>How long a loss stays in the status. A burst is usually over before anyone asks.</summary>
    private static readonly TimeSpan LossWindow = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(30);

    /// <summary>A member that restarts at once causes no finding.</summary>
    private static readonly TimeSpan VacancyDelay = TimeSpan.FromSeconds(2);

    /// <summary>Returns a clause that follows "because", and a sentence with the remedy.</summary>
    public static (string Reason, string Fix) Describe(AbandonCause cause) => cause switch
    {
        AbandonCause.Skipped => ("a member's handler has thrown in each attempt, or the member cannot read them", "Look for the cause in the members' logs."),
        AbandonCause.TooManyDeliveries => ($"their member has failed in each of {SharingCore.MaxDeliveries} deliveries", "Check whether they crash the handler."),
        AbandonCause.NoMember => (
            "it has no member that can take them, and other consumers must not wait any longer",
            "Start a member with a matching type, unless the subscription was removed on purpose. To make writes wait instead, require it in OnlineWhen."),
        AbandonCause.Lagging => ("their member lags, and Lagging is Skip", "Raise Concurrency, or add members."),
        AbandonCause.RuleChanged => ("the filter of its new members does not select them", "Flush the producers before the filter changes."),
        _ => ("the producer has closed before they were finished", "Their members may still handle them. Call FlushAsync first, or allow more time to stop."),
    };

    /// <summary>Explains what a flush waits for. A producer cannot tell a subscription that was removed on purpose from one whose members are down.</summary>
    public static string DescribeFlush(SharingCore core, string stream, bool isOnline) =>
        $"The shared subscription {core.Name} has not finished all messages of stream {stream}."
        + (core.Members.Count > 0 ? "" : " It has no member that can take them, so start one, or look in the log of a running one for a differing message type.")
        + (core.Members.Count > 0 || !isOnline ? "" : " Otherwise, the flush throws MessagesLostException once the messages have waited for five minutes. "
            + "If the subscription was removed on purpose, catch that exception: the other consumers lose nothing, and later flushes succeed.");

    public static IEnumerable<Finding> Diagnose(SharedSubscriptionState state)
    {
        var subject = DescribeSubscription(state.Stream, state.Name);
        var recentLoss = state.LastLoss is var (cause, age) && age < LossWindow ? cause : default(AbandonCause?);
        var isDropping = state.Members.Count == 0 && (recentLoss == AbandonCause.NoMember || (state.IsRetired && state.AbandonedCount > 0));
        if (isDropping || (state.Members.Count == 0 && state.OldestAge >= VacancyDelay))
        {
            var isHarmful = isDropping || state.Blocker is not null || state.OldestAge >= SharingCore.RetirementTime;
            yield return new Finding(
                "subscription-without-members", isHarmful ? FindingLevel.Degraded : FindingLevel.Notice, $"The {subject} has no members.",
                $"Its last member has stopped, failed or has another message type. {state.UnfinishedCount} messages wait, and {state.AbandonedCount} were given up.",
                isDropping ? "The subscription's messages are lost. The producer's UndeliveredSink gets them, if it has one."
                : state.Blocker is not null ? "Its buffer is full, so writes wait for all consumers." : "The producer keeps its messages, and flushes wait for them.",
                "Start a member. If the subscription is no longer needed, restart the producers once it has had no member for five minutes.");
        }
        else if (recentLoss is { } loss)
        {
            yield return new Finding(
                "subscription-abandoned", FindingLevel.Degraded, $"The {subject} has recently given up messages.",
                $"It has given up {state.AbandonedCount} messages in total, the latest ones because {Describe(loss).Reason}.",
                "Those messages are not delivered again. The producer's UndeliveredSink gets them, if it has one.", Describe(loss).Fix);
        }

        foreach (var finding in state.Trouble?.Diagnose(subject) ?? [])
            yield return finding;
        var isStuck = state.Trouble?.Stuck is not null; // that finding is more specific
        if (!isStuck && state is { Blocker: { } blocker, Members.Count: > 0 })
        {
            yield return new Finding(
                "subscription-blocks-writers", FindingLevel.Notice, $"A slow member of the {subject} blocks the writers.", $"The producer is throttled by {blocker}.",
                "Writes are delayed for all consumers, and TrySend returns Full.", "Check whether that member's handler hangs. Otherwise, raise Concurrency or add members.");
        }
        else if (!isStuck && state.OldestAge >= MaxAge && state.OldestMember is { } member)
        {
            yield return new Finding(
                "subscription-lagging", FindingLevel.Notice, $"The {subject} is behind.", $"Member {member:N} has not finished a message of more than 30 s ago.",
                "Its later messages wait. Writes wait too once its buffer is full.", "Check whether that member's handler hangs. Otherwise, raise Concurrency or add members.");
        }

        if (state.Members.FirstOrDefault(static other => other.Role == MemberRole.Waiting) is { } waiting)
        {
            yield return new Finding(
                "subscription-member-waits", FindingLevel.Notice, $"A member of the {subject} has another key or filter than the others.",
                $"The key or filter of member {waiting.Id:N} differs, which is normal during a rolling update.",
                "That member gets no messages until the others have left.", "Finish the rolling update, or give the member another subscription name.");
        }
    }

    public static Finding CreateRefusal(StreamId stream, string name, PeerId producer, string problem) => new(
        "producer-cannot-share", FindingLevel.Degraded, $"A producer cannot serve the {DescribeSubscription(stream, name)}.",
        $"Producer {producer:N} refuses the members.", "The subscription gets none of that producer's messages.", problem);

    private static string DescribeSubscription(StreamId stream, string name) => $"shared subscription '{name}' of '{stream.Name ?? stream.ToString("S", null)}'";
}
