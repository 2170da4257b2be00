using Mosaik.Groups;
using Mosaik.Groups.Driver;

namespace Mosaik.Quotas.Driver;

/// <summary>Gives the modules above <c>Groups</c> the budget and the admission control that consensus itself does not need.</summary>
internal static class QuotaExtensions
{
    extension(GroupsContext node)
    {
        public NodeBudget Budget => (NodeBudget)node.QuotaPort;
    }

    extension(GroupDriver group)
    {
        public GroupQuota Quota => (GroupQuota)group.QuotaPort;
    }

    extension<TCommand, TQuery, TResult>(Group<TCommand, TQuery, TResult> group)
    {
        public GroupQuota Quota => (GroupQuota)group.QuotaPort;
    }
}
