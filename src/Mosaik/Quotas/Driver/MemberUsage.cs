using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>The quota usage of another member of a Raft group. The member gossips it as an attachment (ticket) of its peer entry.</summary>
/// <param name="Entry">The peer entry.</param>
/// <param name="Report">The usage report. Null if the member is far below its quotas.</param>
/// <param name="Size">The size of this group on the member when it made the report, if it is known.</param>
internal sealed record MemberUsage(SignedPeerEntry Entry, UsageReport? Report, GroupSize? Size)
{
    /// <summary>False for a learner. Writes are checked only against the quotas of members that can vote.</summary>
    public bool CanVote { get; init; }

    /// <summary>Whether the member is in the committed voter set and stores the group on a disk.</summary>
    public bool IsDurableVoter { get; init; }

    /// <summary>The member's node name, if it is known.</summary>
    public string? Name { get; init; }

    public static MemberUsage FromPeerEntry(SignedPeerEntry entry, GroupId group)
    {
        var report = entry.Entry.TicketsOf(Descriptions.QuotaUsageClass).FirstOrDefault() is { } ticket ? UsageReport.Decode(ticket.Data.Span) : null;
        return new(entry, report, report?.FindGroup(GroupSize.GetKey(group)));
    }
}
