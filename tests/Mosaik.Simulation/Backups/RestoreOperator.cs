using Mosaik.Groups;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Backups;

/// <summary>Runs <c>mosaik backup restore</c> from a separate node, as the CLI does.</summary>
internal sealed class RestoreOperator(Network node, IEnumerable<Network> members)
{
    public ClusterClient Client { get; } = new(node.Local, static _ => GroupKey.FromSecret(UniqueId.From("numbers")));

    public static async Task<RestoreOperator> ConnectAsync(BackupWorld world, List<BackupPod> cluster, string name = "operator")
    {
        var node = await world.StartNodeAsync(name, new NetworkOptions(), []);
        await world.SyncAsync(node, cluster[0].Node);
        return new RestoreOperator(node, cluster.Select(static pod => pod.Node));
    }

    /// <summary>Restores one group or all groups to a time, or undoes an interrupted restore. Returns null, or the failure and the plan.</summary>
    public async Task<string?> RestoreAsync(DateTimeOffset? time, string? group = null, CancellationToken interruption = default)
    {
        var restore = new ClusterRestore(Client, SurveyAsync);
        var groups = (await SurveyAsync(interruption)).FindAll(reports => group is null || reports[0].Name == group);
        var plan = await restore.PlanAsync(groups, time, isAll: group is null, interruption);
        return await restore.RunAsync(plan, TimeSpan.FromMinutes(2), interruption) is { } failure
            ? $"{failure} ({string.Join(", ", plan.Steps.Select(static step => step.Text))})"
            : null;
    }

    /// <summary>Plans the restore of one group, and changes nothing.</summary>
    public async Task<string?> FindRefusalAsync(DateTimeOffset time, string group)
    {
        var groups = (await SurveyAsync(default)).FindAll(reports => reports[0].Name == group);
        return (await new ClusterRestore(Client, SurveyAsync).PlanAsync(groups, time, isAll: false, default)).Refusal;
    }

    private async Task<List<MemberReport[]>> SurveyAsync(CancellationToken cancellationToken)
    {
        var reports = await Task.WhenAll(members.Select(member => Client.ListGroupsAsync(member.Local.Address, cancellationToken)));
        return [.. reports.SelectMany(static list => list).GroupBy(static report => report.Group).Select(static group => group.ToArray())];
    }
}
