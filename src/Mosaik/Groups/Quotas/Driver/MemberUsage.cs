using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Quotas.Driver;

/// <summary>Another member's quota usage, as published in that member's peer entry.</summary>
/// <param name="Entry">The peer entry.</param>
/// <param name="Report">The usage report. Null if the member is far below its quotas or runs a release without quota support.</param>
/// <param name="Size">The size of this group on the member when it made the report, if it is known.</param>
internal sealed record MemberUsage(SignedPeerEntry Entry, UsageReport? Report, GroupSize? Size)
{
    /// <summary>Whether the member is a voter or a standby voter. Writes are checked only against the quotas of such members.</summary>
    public bool CanVote { get; init; }

    public string? Name { get; init; }

    public static MemberUsage FromPeerEntry(SignedPeerEntry entry, GroupId group)
    {
        var report = entry.Entry.TicketsOf(Descriptions.QuotaUsageClass).FirstOrDefault() is { } ticket ? UsageReport.Decode(ticket.Data.Span) : null;
        return new(entry, report, report?.FindGroup(GroupSize.GetKey(group)));
    }
}
