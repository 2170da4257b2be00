using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments.Disasters;

/// <summary>Runs what <c>mosaik cluster recover</c> and <c>resolve</c> run, over the network, and checks their diagnosis against the facts.</summary>
internal sealed class Operator(DisastersWorld world)
{
    private const string Named = "a lost quorum is named correctly";

    private readonly RandomSource _random = world.RandomOf("operator");
    private ClusterClient? _client;

    /// <summary>The histories that were given up while all pods were connected. The world clears it when they must be gone.</summary>
    public List<UniqueId> Discarded { get; } = [];

    /// <summary>Repairs what the reports of some pods call for. Returns whether a group is lost, because none of them has its data.</summary>
    public async Task<bool> RepairAsync(IReadOnlyList<Server> reached)
    {
        var client = _client ??= new ClusterClient((await world.StartNodeAsync("operator", new NetworkOptions(), [])).Local, static _ => null);
        var answers = await Task.WhenAll(reached.Select(static server => server.Network).OfType<Network>().Select(node => client.ListGroupsAsync(node.Local.Address, default)));
        var isLost = false;
        foreach (var ledger in world.Ledgers)
        {
            var members = ledger.Members.FindAll(member => reached.Contains(member.Server));
            List<MemberReport> reports = [.. answers.SelectMany(static answer => answer).Where(report => report.Group == members[0].Driver.GroupId)];
            var plan = RecoveryPlan.FromReports(reports, reports.ConvertAll(static report => report.Node));
            world.Log($"OPERATOR {ledger.Kind}: {plan.Verdict}");
            if (ConflictPlan.FromReports(reports) is { } conflict)
                await ResolveAsync(client, ledger, conflict);
            else if (plan.Survivor is { } survivor)
                await RecoverAsync(client, members, survivor);
            else
                isLost |= plan.Verdict == RecoveryVerdict.NoSurvivor && members.TrueForAll(static member => member.Status.Voters.Count == 0);
        }

        return isLost;
    }

    private async Task ResolveAsync(ClusterClient client, Ledger ledger, ConflictPlan conflict)
    {
        var (older, younger) = (conflict.Sides[0], conflict.Sides[^1]);
        if (ledger.IsOlder(younger.Id, older.Id))
            world.FailWithState("the operator's choice is carried out", "the younger history is listed as the older one");
        var kept = older.Members.Count > 0 && (younger.Members.Count == 0 || _random.OneIn(2)) ? older : younger;
        world.Note(FaultKind.Resolution, $"keep the {(kept == older ? "older" : "younger")} history {kept.Id:S} of {ledger.Kind}");
        UniqueId[] others = [.. conflict.Sides.Where(side => side != kept).Select(static side => side.Id)];
        Array.ForEach(others, ledger.GiveUp);
        if (await client.KeepHistoryAsync(conflict, kept, default) is { } refusal)
            world.Log($"OPERATOR is refused: {refusal}");
        else
            Discarded.AddRange(others);
    }

    private async Task RecoverAsync(ClusterClient client, List<Member> members, MemberReport report)
    {
        var survivor = members.Single(member => member.Identity.PeerId == report.Node);
        if (survivor.Status.LastLogEntry == report.LastLogPosition)
            CheckDiagnosis(survivor, members);
        world.Note(FaultKind.Recovery, $"recover {survivor}");
        survivor.Ledger.ExpectRecovery(survivor, members);
        if (await client.RecoverAsync(report, default) is { } refusal)
            world.Log($"OPERATOR is refused: {refusal}");
        else
            Discarded.Add(report.HistoryId);
    }

    private void CheckDiagnosis(Member survivor, List<Member> members)
    {
        var status = survivor.Status;
        var running = status.Voters.Count(voter => members.Exists(member => member.Identity == voter));

        // An uncommitted entry may have changed the voter set.
        if (status.Committed == status.LastLogEntry && running > Math.Max(status.Voters.Count, world.Plan.Replicas) / 2)
            world.FailWithState(Named, $"{survivor} is recovered although {running} of its voters answer");
        if (survivor.Server.Network?.CheckReadiness().IsReady == true)
            world.FailWithState(Named, $"{survivor} is ready without a quorum");
        foreach (var voter in status.VoterRecords.Where(static voter => !voter.IsPresent))
        {
            var (name, hasDisk) = world.Processes[voter.Member.PeerId];
            if ((voter.Name ?? name) != name || (voter.HasDisk ?? hasDisk) != hasDisk)
                world.FailWithState(Named, $"{survivor} reports {name} as {voter}");
        }
    }
}
