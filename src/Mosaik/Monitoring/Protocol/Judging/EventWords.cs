using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>Formats events as text, with their causes.</summary>
/// <param name="picture">Provides the names.</param>
/// <param name="events">All events, because one event can explain another.</param>
/// <param name="watcher">The local node.</param>
internal sealed class EventWords(Picture picture, IReadOnlyList<EventView> events, PeerId watcher)
{
    /// <summary>An election within this time of the previous leader's departure or failure is attributed to it.</summary>
    private static readonly TimeSpan Election = TimeSpan.FromSeconds(45);

    /// <summary>Returns the name of an event's group or stream.</summary>
    public static string SubjectOf(Picture picture, Happening what) =>
        picture.Groups.FirstOrDefault(group => (UniqueId)group.Id == what.Subject)?.Name
        ?? picture.Streams.FirstOrDefault(stream => (UniqueId)stream.Id == what.Subject)?.Name
        ?? (what.SubjectName.Length > 0 ? what.SubjectName : $"{what.Subject:S}");

    /// <summary>Describes one event, or the same event for several groups or streams. The result has the number and time of the first.</summary>
    public EventView Tell(IReadOnlyList<EventView> alike)
    {
        var item = alike[0];
        var (what, told) = (item.What, Words.List(alike.SelectMany(static one => one.Witnesses).Select(picture.NameOf)));
        var (peer, subject) = (what.Peer is { } id ? picture.NameOf(id) : "a node", what.Subject is null ? "" : Words.List(alike.Select(one => SubjectOf(picture, one.What))));
        var isSeenHere = item.Witnesses.Contains(watcher);
        var (level, text, why) = what.Kind switch
        {
            HappeningKind.Joined => (Level.Well, $"{peer} joined", ""),
            HappeningKind.Left => (Level.Well, $"{peer} left", "It shut down gracefully."),
            HappeningKind.Forgotten => (Level.Well, $"{peer} was removed from the catalog", "Its peer entry expired."),
            HappeningKind.Silent => (Level.Impaired, $"{peer} stopped answering{(isSeenHere ? "" : $" {told}")}", Words.Sentence(Words.Reason((Silence)(byte)what.Number))),
            HappeningKind.Back => (Level.Well, $"{peer} answers {(isSeenHere ? "" : $"{told} ")}again", ""),
            HappeningKind.Relayed => (Level.Well, $"{peer} is reached through a relay", $"The path from {told} goes through {what.Text}, because no direct path has been found."),
            HappeningKind.Direct => (Level.Well, $"{peer} is reached directly", $"The path from {told} now goes to {what.Text} instead of through a relay."),
            HappeningKind.NewLeader => (Level.Well, $"{peer} became the leader of {subject}", WhyLeads(item)),
            HappeningKind.NoQuorum => (Level.Impaired, $"{told} lost the quorum of {subject}", $"The group has {what.Text}."),
            HappeningKind.TakenBack when picture.Groups.Any(group => (UniqueId)group.Id == what.Subject && group.Store is not null) =>
                (Level.Well, $"a partition of {subject} healed", $"The history of {peer} continues, and the writes of {told} are merged into it."),
            HappeningKind.TakenBack => (
                Level.Impaired, $"{Words.Count(what.Number, "write")} to {subject} {Words.Of(what.Number, "was", "were")} rolled back",
                $"After a partition, the log of {told} conflicted with that of the leader {peer}."),
            HappeningKind.VoterRemoved => (Level.Well, $"{peer} is no longer a voter of {subject}", "It handed over its vote, left, or restarted without its state."),
            HappeningKind.GroupEnded => (Level.Broken, $"{subject} stopped on {peer}", Words.Sentence(Words.Ending(what.Number, peer).Reason)),
            HappeningKind.TooSlow => (Level.Impaired, $"{peer} missed messages of {subject}", $"It is too far behind {told}."),
            HappeningKind.Undecodable => (Level.Impaired, $"{told} cannot deserialize messages of {subject}", $"The messages from {peer} do not match the consumer's type."),
            HappeningKind.ClocksDiffer => (Level.Impaired, $"{peer} and {told} reject each other because of clock skew", $"The clock of {peer} is {what.Text} that of {told}."),
            HappeningKind.OtherNetwork => (Level.Impaired, $"{peer} uses a different network name", $"It is a configured peer of {told}."),
            HappeningKind.IdentityShared => (Level.Impaired, $"two processes use the identity of {peer}", $"The other process is at {what.Text}."),
            _ => (Level.Well, $"only one process uses the identity of {peer} again", ""),
        };
        return item with { Level = level, Text = text, Why = why };
    }

    private string WhyLeads(EventView item)
    {
        if (item.What.Other is not { } before)
            return "";
        var end = events.FirstOrDefault(other =>
            other.What.Peer == before && other.What.Kind is HappeningKind.Left or HappeningKind.Silent && (item.At - other.At).Duration() < Election);
        return $"The previous leader, {picture.NameOf(before)}, " + end?.What.Kind switch
        {
            HappeningKind.Left => "left.",
            HappeningKind.Silent => "stopped answering.",
            _ => "stepped down or missed its heartbeats.",
        };
    }
}
