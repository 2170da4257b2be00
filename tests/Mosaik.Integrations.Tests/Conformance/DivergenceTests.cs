using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>A member of any data type that has lost a write is found, and can be repaired.</summary>
public sealed class DivergenceTests
{
    public static TheoryData<string, bool, bool> Cases
    {
        get
        {
            TheoryData<string, bool, bool> cases = [];
            foreach (var (type, subject) in Subject.All)
            {
                cases.Add(type, true, false);
                cases.Add(type, true, true);
                if (subject.Has(Feature.Available))
                    cases.Add(type, false, true);
            }

            return cases;
        }
    }

    [Theory, Slow, MemberData(nameof(Cases))]
    public void A_lost_write_is_reported_and_repaired_for_good(string type, bool hasQuorum, bool isOnLeader) => Deployment.Run(type, 3, async cluster =>
    {
        var options = hasQuorum ? new ReplicationOptions() : new() { Safety = Safety.Available };
        Member[] members = [await cluster.StartAsync(options), await cluster.StartAsync(options), await cluster.StartAsync(options)];
        await cluster.ExpectAsync(hasItem: false, members);
        await cluster.UntilAsync(() => members.DistinctBy(static member => member.Status.Core.Leader).Count() == 1);
        var victim = members.First(member => member.Status.Core.IsLeader == isOnLeader);
        var others = members.Except([victim]).ToArray();
        var emptyState = await SaveAsync(victim);
        await others[1].Handle.WriteAsync();
        await cluster.ExpectAsync(hasItem: true, members);
        Assert.Equal(3, (await VerifyAsync(members)).Agreeing.Length);

        await victim.Group.Loop.RunAsync(() => victim.Group.Member.Snapshots?.Restore(emptyState, victim.Group.Member.Core.Committed));
        Assert.Equal([victim.Node.Local.Id], (await VerifyAsync(members)).Differing);
        await cluster.UntilAsync(() => members.All(HasFinding));

        // The first repair spreads the wrong state and stores it. The second must therefore replace it on the disk too.
        Assert.Null(await others[0].Group.RepairAsync(victim.Node.Local.Id));
        await cluster.UntilAsync(() => members.All(static member => member.Status.IsOnline));
        Assert.Equal([others[1].Node.Local.Id], (await VerifyAsync(members)).Differing);
        Assert.Null(await victim.Group.RepairAsync(others[1].Node.Local.Id));
        await cluster.UntilAsync(() => members.All(static member => member.Status.IsOnline));
        Assert.Null(await others[0].Group.RepairAsync(others[1].Node.Local.Id));
        await cluster.ExpectAsync(hasItem: true, members);
        Assert.Equal(3, (await VerifyAsync(members)).Agreeing.Length);
        await cluster.UntilAsync(() => !members.Any(HasFinding));

        await cluster.CrashAsync(members);
        for (var i = 0; i < members.Length; i++)
            members[i] = await cluster.StartAsync(options, members[i]);
        await cluster.ExpectAsync(hasItem: true, members);
        await cluster.UntilAsync(() => members.All(static member => member.Status.Core.Verdict is { Agreeing.Length: 3 })); // by itself
    });

    private static bool HasFinding(Member member) => member.Node.Local.Findings.GetFindings().Any(static finding => finding.Code == "states-differ");

    private static async Task<StateVerdict> VerifyAsync(Member[] members) =>
        Assert.IsType<StateVerdict>(await members.Single(static member => member.Status.Core.IsLeader).Group.VerifyAsync());

    private static async Task<List<ReadOnlyMemory<byte>>> SaveAsync(Member member)
    {
        List<ReadOnlyMemory<byte>> chunks = [];
        await member.Group.Loop.RunAsync(() =>
        {
            using var reader = member.Group.Member.Snapshots?.Save();
            while (reader?.ReadNext(out var chunk) == SnapshotReadResult.Chunk)
                chunks.Add(chunk.ToArray());
        });
        return chunks;
    }
}
