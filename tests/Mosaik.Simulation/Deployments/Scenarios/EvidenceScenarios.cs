using Mosaik.Groups;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/evidence</c>: a member or an operator has to decide with incomplete knowledge.</summary>
internal static class EvidenceScenarios
{
    private const string Kept = "no committed entry is overwritten", Named = "a lost quorum is named correctly";
    private const int GroupFailedEvent = 4003, ConflictEvent = 4300;

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/evidence", "an idle voter, an unknown disk, a foreign snapshot, a learner between two histories, and the journal's level marker",
        RecoverBesideIdleVoterAsync, JoinAfterVoterCrashAsync, OfferForeignSnapshotAsync, ShareLearnerAsync, CompactAfterActivationAsync,
        RestartLeaderEmptyAsync);

    /// <summary>The only remaining copy of a write is on a running node that has closed the group.</summary>
    private static async Task RecoverBesideIdleVoterAsync(ScenarioWorld world)
    {
        var all = await world.DeployAsync();
        var (stale, idle, lost) = (all[0], all[1], all[2]);
        await stale.WriteAsync("a");
        await world.StopAsync(stale);
        await idle.WriteAsync("b");
        await world.CrashAsync(lost);
        await idle.Group.DisposeAsync();
        await world.StartAsync(stale);
        await world.EventuallyAsync(() => stale.Status is { Voters.Count: > 0, QuorumStatus.LacksQuorum: true }, Named, "the survivor notices");

        if (RecoveryPlan.FromReports([MemberReports.Create(stale.Driver)], stale.Identity.PeerId, idle.Identity.PeerId).Survivor is not null)
            await world.RecoverAsync(stale);
        await world.StartAsync(idle);
        await world.ExpectStateAsync(Kept, "a1 b1", stale, idle);
    }

    /// <summary>The newcomer knows the crashed voter only from the log, which does not record disks.</summary>
    private static async Task JoinAfterVoterCrashAsync(ScenarioWorld world)
    {
        var (all, newcomer) = (await world.DeployAsync(), world.Create(static instance => instance.Role = GroupRole.Learner));
        await world.CrashAsync(all[0]);
        await world.StartAsync(newcomer);
        await world.EventuallyAsync(() => newcomer.Status.VoterRecords.Count == all.Length, Named, "the newcomer knows the voters");
        world.Require(newcomer.Status.VoterRecords.All(static voter => voter.HasDisk != false), Named, "a voter with a disk is reported to have none");
    }

    /// <summary>A voter without a history id meets another cluster, whose log is compacted beyond every entry that the two could compare.</summary>
    private static async Task OfferForeignSnapshotAsync(ScenarioWorld world)
    {
        world.Replicas = 2;
        var (green, blue) = (await HistoryScenarios.CreateWithoutIdAsync(world, "green"), await HistoryScenarios.CreateWithoutIdAsync(world, "blue"));
        await world.StartAsync(blue);
        await world.ExpectVotersAsync(blue);
        for (var i = 0; i < 30; i++)
            await blue[0].WriteAsync("b");

        world.ExpectedErrors.Add(GroupFailedEvent);
        await world.StartAsync(green[0]);
        await world.ConnectAsync();
        await world.EventuallyAsync(() => green[0].Group.Completion.IsFaulted || green[0].Group.IsOnline, Kept, "the voter receives the snapshot");
        await world.PassAsync(1);
        await world.CrashAsync([.. blue, green[0]]);
        await world.StartAsync(green);
        await world.ExpectStateAsync(Kept, "green1", green);
    }

    /// <summary>The younger history reaches only a learner of the older one, whose voter is then lost.</summary>
    private static async Task ShareLearnerAsync(ScenarioWorld world)
    {
        const string Follows = "a learner follows the voters";
        world.Replicas = 1;
        var (blue, learner) = (await world.DeployAsync(), world.Create(static instance => instance.Role = GroupRole.Learner));
        await world.StartAsync(learner);
        await learner.WriteAsync("blue");
        await world.PassAsync(5);
        var green = (await world.DeployAsync())[0];
        await green.WriteAsync("green");

        world.ExpectedErrors.Add(ConflictEvent);
        world.Transports.Links.Heal();
        world.Separate(blue, [green]);
        await world.EventuallyAsync(() => learner.Status.Conflict is not null, Follows, "the learner reports the conflict");
        await world.CrashAsync(blue);
        await world.ExpectStateAsync(Follows, "green1", green, learner);
    }

    /// <summary>A release without feature levels must be able to read the journal until the activation, and never afterwards.</summary>
    private static async Task CompactAfterActivationAsync(ScenarioWorld world)
    {
        const string Refused = "an older release is refused";
        world.Replicas = 1;
        var only = (await world.DeployAsync())[0];
        await only.WriteAsync("a");
        world.Require(LegacyJournalReader.CanRead(only.Folder), "an upgrade is reversible", "the journal has a new record before the activation");

        await only.Group.ActivateFeatureLevelAsync(2);
        string[] segments = [.. only.Folder.ListFiles().Where(JournalFiles.IsSegment)];
        world.Require(!LegacyJournalReader.CanRead(only.Folder), Refused, "the journal does not show the activation");
        while (only.Folder.ListFiles().Any(segments.Contains))
            await only.WriteAsync("b");
        world.Require(!LegacyJournalReader.CanRead(only.Folder), Refused, "the compacted journal does not show the activation");
    }

    /// <summary>The leader returns with its peer id and an empty volume before its term has ended. That is no proof of a second history.</summary>
    private static async Task RestartLeaderEmptyAsync(ScenarioWorld world)
    {
        world.Replicas = 2;
        var (all, learner) = (await world.DeployAsync(), world.Create(static instance => instance.Role = GroupRole.Learner));
        await world.StartAsync(learner);
        await learner.WriteAsync("a");
        var leader = all.Single(static voter => voter.Group.IsLeader);
        await world.CrashAsync(leader);
        leader.Volume.Mount(isEmpty: true, world.Time);
        await world.StartAsync(leader);
        await world.PassAsync(5);
        world.Require(learner.State == "a1", Kept, "the learner has discarded its state");
    }
}
