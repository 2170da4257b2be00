using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>A shared subscription across all producers of its stream. The counts are their sums, and the age is their maximum.</summary>
internal sealed record SubscriptionView(
    string Name, IReadOnlyList<SubscriptionMemberView> Members, long UnfinishedCount, TimeSpan OldestAge, long RedeliveredCount, long AbandonedCount)
{
    /// <summary>Merges the reports of one stream's producers.</summary>
    public static List<SubscriptionView> Merge(IEnumerable<SharedSubscriptionState> reports) =>
    [
        .. reports.GroupBy(static report => report.Name, StringComparer.Ordinal).OrderBy(static named => named.Key, StringComparer.Ordinal).Select(static named =>
            new SubscriptionView(
                named.Key, MergeMembers([.. named.SelectMany(static report => report.Members)]), Sum(named, static report => report.UnfinishedCount),
                named.Max(static report => report.OldestAge), Sum(named, static report => report.RedeliveredCount), Sum(named, static report => report.AbandonedCount))),
    ];

    /// <summary>Lists the members with their shares, as in "web-1 48%, web-2 52%".</summary>
    public string DescribeMembers(Func<PeerId, string> getName) => Members.Count == 0 ? "none" : string.Join(", ", Members
        .Select(member => getName(member.Node) + (member.Role != MemberRole.Active ? $" ({member.RoleName})" : member.Share is { } share ? $" {(int)Math.Round(share * 100)}%" : ""))
        .Order(StringComparer.Ordinal));

    private static List<SubscriptionMemberView> MergeMembers(List<SharedMemberState> reports)
    {
        var total = reports.Sum(static report => (double)report.FinishedCount);
        return
        [
            .. reports.GroupBy(static report => report.Id).OrderBy(static member => member.Key).Select(member => new SubscriptionMemberView(
                member.Key, member.Max(static report => report.Role), total > 0 ? member.Sum(static report => (double)report.FinishedCount) / total : null,
                Sum(member, static report => report.UnfinishedCount))),
        ];
    }

    private static long Sum<T>(IEnumerable<T> items, Func<T, long> select) => NodeViewBuilder.SaturatingSum(items.Select(select));
}

/// <summary>A member of a shared subscription.</summary>
/// <param name="Node">The member's node.</param>
/// <param name="Role">What the member does.</param>
/// <param name="Share">The member's fraction of the messages that were finished since the members last changed, or null if none was.</param>
/// <param name="UnfinishedCount">The unfinished messages that are assigned to the member.</param>
internal sealed record SubscriptionMemberView(PeerId Node, MemberRole Role, double? Share, long UnfinishedCount)
{
    public string RoleName => Role switch { MemberRole.Waiting => "waiting", MemberRole.Active => "active", _ => "leaving" };
}
