using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Formats cluster events for operators. An event is about a peer, a subject (a group or stream) or both.</summary>
/// <param name="overview">Provides the names of nodes, groups and streams.</param>
/// <param name="events">All recent events, which are searched for the cause of a leader change.</param>
/// <param name="localId">The local node.</param>
internal sealed class EventFormatter(NetworkOverview overview, IReadOnlyList<EventView> events, PeerId localId)
{
    /// <summary>
    /// If the previous leader left or failed within this time of an election, that event is reported as the cause of the election.
    /// </summary>
    private static readonly TimeSpan ElectionWindow = TimeSpan.FromSeconds(45);

    public static string GetSubjectName(NetworkOverview overview, NodeEvent data) =>
        overview.Groups.FirstOrDefault(group => (UniqueId)group.Id == data.Subject)?.Name
        ?? overview.Streams.FirstOrDefault(stream => (UniqueId)stream.Id == data.Subject)?.Name
        ?? (data.SubjectName.Length > 0 ? data.SubjectName : $"{data.Subject:S}");

    /// <summary>
    /// Formats one event, or combines similar events that affect different groups or streams. The result keeps the first event's sequence
    /// number and time.
    /// </summary>
    public EventView Format(IReadOnlyList<EventView> similarEvents)
    {
        var item = similarEvents[0];
        var data = item.Data;
        var reporterNames = Phrases.FormatList(similarEvents.SelectMany(static other => other.Reporters).Select(overview.GetNodeName));
        var peer = data.Peer is { } id ? overview.GetNodeName(id) : "a node";
        var subject = data.Subject is null ? "" : Phrases.FormatQuotedList(similarEvents.Select(other => GetSubjectName(overview, other.Data)));
        var isReportedLocally = item.Reporters.Contains(localId);

        // The meaning of data.Text and data.Number depends on the kind (see NodeEventKind).
        var (level, text, cause) = data.Kind switch
        {
            NodeEventKind.Joined => (Level.Healthy, $"{peer} joined", ""),
            NodeEventKind.Left => (Level.Healthy, $"{peer} left", "It shut down gracefully."),
            NodeEventKind.Forgotten => (Level.Healthy, $"{peer} was removed from the catalog", "Its peer entry expired."),
            NodeEventKind.Silent => (
                Level.Degraded, isReportedLocally ? $"{peer} stopped answering" : $"{peer} stopped answering {reporterNames}",
                Phrases.ToSentence(Phrases.DescribeOutage((OutageReason)(byte)data.Number))),
            NodeEventKind.Back => (Level.Healthy, $"{peer} answers {(isReportedLocally ? "" : $"{reporterNames} ")}again", ""),
            NodeEventKind.Relayed => (
                Level.Healthy, $"{peer} is reached through a relay",
                $"The path from {reporterNames} goes through {data.Text}, because no direct path has been found."),
            NodeEventKind.Direct => (
                Level.Healthy, $"{peer} is reached directly", $"The path from {reporterNames} now goes to {data.Text} instead of through a relay."),
            NodeEventKind.NewLeader => (Level.Healthy, $"{peer} became the leader of {subject}", ExplainElection(item)),
            NodeEventKind.NoQuorum => (Level.Degraded, $"{reporterNames} lost the quorum of {subject}", $"The group has {data.Text}."),
            // TakenBack is a rollback. It is harmless for a collection (a group with a Store), which merges the rolled-back writes.
            NodeEventKind.TakenBack when overview.Groups.Any(group => (UniqueId)group.Id == data.Subject && group.Store is not null) =>
                (Level.Healthy, $"a partition of {subject} healed", $"The history of {peer} continues, and the writes of {reporterNames} are merged into it."),
            NodeEventKind.TakenBack => (
                Level.Degraded, $"{Phrases.FormatCount(data.Number, "write")} to {subject} {Phrases.Pluralize(data.Number, "was", "were")} rolled back",
                $"After a partition, the log of {reporterNames} conflicted with that of the leader {peer}."),
            NodeEventKind.VoterRemoved => (
                Level.Healthy, $"{peer} is no longer a voter of {subject}", "It handed over its vote, left, or restarted without its state."),
            NodeEventKind.GroupEnded => (
                Level.Unhealthy, $"{subject} stopped on {peer}", Phrases.ToSentence(Phrases.DescribeGroupFailure(data.Number, peer).Reason)),
            NodeEventKind.TooSlow => (Level.Degraded, $"{peer} missed messages of {subject}", $"It is too far behind {reporterNames}."),
            NodeEventKind.Undecodable => (
                Level.Degraded, $"{reporterNames} cannot deserialize messages of {subject}",
                $"The messages from {peer} do not match the consumer's type."),
            NodeEventKind.ClocksDiffer => (
                Level.Degraded, $"{peer} and {reporterNames} reject each other because of clock skew",
                $"The clock of {peer} is {data.Text} that of {reporterNames}."),
            NodeEventKind.ClockIgnored => (Level.Degraded, $"the clock of {peer} is skewed", $"It is {data.Text} the time of the voters."),
            NodeEventKind.TimeAhead => (Level.Degraded, $"the agreed time of {subject} is in the future", $"It cannot be set back, because {data.Text}."),
            NodeEventKind.ClockCorrected when data.Subject is null => (Level.Healthy, $"the clock of {peer} is correct again", ""),
            NodeEventKind.ClockCorrected => (Level.Healthy, $"the agreed time of {subject} is correct again", ""),
            NodeEventKind.OtherNetwork => (Level.Degraded, $"{peer} uses a different network name", $"It is a configured peer of {reporterNames}."),
            NodeEventKind.IdentityShared => (Level.Degraded, $"two processes use the identity of {peer}", $"The other process is at {data.Text}."),
            _ => (Level.Healthy, $"only one process uses the identity of {peer} again", ""), // IdentityFree
        };
        return item with { Level = level, Text = text, Reason = cause };
    }

    private string ExplainElection(EventView item)
    {
        if (item.Data.OtherPeer is not { } previousLeader)
            return "";
        var departure = events.FirstOrDefault(other => other.Data.Peer == previousLeader
            && other.Data.Kind is NodeEventKind.Left or NodeEventKind.Silent && (item.At - other.At).Duration() < ElectionWindow);
        return $"The previous leader, {overview.GetNodeName(previousLeader)}, " + departure?.Data.Kind switch
        {
            NodeEventKind.Left => "left.",
            NodeEventKind.Silent => "stopped answering.",
            _ => "stepped down or missed its heartbeats.",
        };
    }
}
