using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>Says what has happened, and why.</summary>
/// <param name="picture">Has the names.</param>
/// <param name="events">All of them: one is the reason of another.</param>
/// <param name="watcher">The node that watches.</param>
internal sealed class EventWords(Picture picture, IReadOnlyList<EventView> events, PeerId watcher)
{
    /// <summary>So close to the end of a leader is the election that follows from it.</summary>
    private static readonly TimeSpan Election = TimeSpan.FromSeconds(45);

    /// <summary>What the group or the stream of an event is called.</summary>
    public static string SubjectOf(Picture picture, Happening what) =>
        picture.Groups.FirstOrDefault(group => (UniqueId)group.Id == what.Subject)?.Name
        ?? picture.Streams.FirstOrDefault(stream => (UniqueId)stream.Id == what.Subject)?.Name
        ?? (what.SubjectName.Length > 0 ? what.SubjectName : $"{what.Subject:S}");

    public EventView Tell(EventView item)
    {
        var (what, told) = (item.What, Words.List(item.Witnesses.Select(picture.NameOf)));
        var (peer, subject) = (what.Peer is { } id ? picture.NameOf(id) : "a node", what.Subject is null ? "" : SubjectOf(picture, what));
        var isSeenHere = item.Witnesses.Contains(watcher);
        var (level, text, why) = what.Kind switch
        {
            HappeningKind.Joined => (Level.Well, $"{peer} joined", ""),
            HappeningKind.Left => (Level.Well, $"{peer} left", "It said goodbye."),
            HappeningKind.Forgotten => (Level.Well, $"{peer} is no longer listed", "It was not heard of for too long."),
            HappeningKind.Silent => (Level.Impaired, $"{peer} does not answer{(isSeenHere ? "" : $" {told}")}", Words.Sentence(Words.Reason((Silence)(byte)what.Number))),
            HappeningKind.Back => (Level.Well, $"{peer} answers {(isSeenHere ? "" : $"{told} ")}again", ""),
            HappeningKind.Relayed => (Level.Well, $"{peer} is reached through a relay", $"By {told}, through {what.Text}: there is no direct way, or none yet."),
            HappeningKind.Direct => (Level.Well, $"{peer} is reached directly", $"By {told}, at {what.Text}, and no longer through a relay."),
            HappeningKind.NewLeader => (Level.Well, $"{peer} leads {subject}", WhyLeads(item)),
            HappeningKind.NoQuorum => (Level.Impaired, $"{subject} lacks voters on {told}", $"It has {what.Text} there."),
            HappeningKind.TakenBack when picture.Groups.Any(group => (UniqueId)group.Id == what.Subject && group.Store is not null) =>
                (Level.Well, $"the parts of {subject} have met again", $"The history of {peer} goes on, and what {told} wrote meanwhile is merged into it."),
            HappeningKind.TakenBack => (
                Level.Impaired, $"{Words.Count(what.Number)} {Words.Of(what.Number, "write", "writes")} of {subject} {Words.Of(what.Number, "was", "were")} taken back",
                $"On {told}: the group was divided, and {peer} leads with another history."),
            HappeningKind.VoterRemoved => (Level.Well, $"{peer} is no longer a voter of {subject}", "It has gone, or came back without its memory."),
            HappeningKind.GroupEnded => (Level.Broken, $"{subject} has ended on {peer}", Words.Sentence(Words.Ending(what.Number, peer).Reason)),
            HappeningKind.TooSlow => (Level.Impaired, $"{peer} misses items of {subject}", $"It is too far behind {told}."),
            HappeningKind.Undecodable => (Level.Impaired, $"{told} cannot read items of {subject}", $"What {peer} sends does not fit its type."),
            HappeningKind.ClocksDiffer => (Level.Impaired, $"{peer} and {told} do not hear each other", $"The clock of {peer} is {what.Text} theirs."),
            HappeningKind.OtherNetwork => (Level.Impaired, $"{peer} belongs to another network", $"{told} was told to contact it."),
            HappeningKind.IdentityShared => (Level.Impaired, $"two processes have the identity of {peer}", $"The other one is at {what.Text}."),
            _ => (Level.Well, $"{peer} has its identity to itself again", ""),
        };
        return item with { Level = level, Text = text, Why = why };
    }

    private string WhyLeads(EventView item)
    {
        if (item.What.Other is not { } before)
            return "";
        var end = events.FirstOrDefault(other =>
            other.What.Peer == before && other.What.Kind is HappeningKind.Left or HappeningKind.Silent && (item.At - other.At).Duration() < Election);
        return $"{picture.NameOf(before)}, which led before, " + end?.What.Kind switch
        {
            HappeningKind.Left => "has left.",
            HappeningKind.Silent => "did not answer.",
            _ => "gave the lead away, or was not heard in time.",
        };
    }
}
