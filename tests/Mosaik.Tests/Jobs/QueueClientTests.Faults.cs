using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Primitives;

namespace Mosaik.Tests.Jobs;

// Clients during a recovery, a restore, a shutdown, and the turnover of many clients.
public sealed partial class QueueClientTests
{
    [Fact]
    public void A_refused_activation_fails_only_the_calls_of_a_client_that_need_it() => _world.Run(async () =>
    {
        await StartMembersAsync(node: new() { Policy = new() { SkipsBaselineLevels = true } });
        var (node, client) = await StartClientAsync();
        await client.EnqueueAsync("before");
        await _queues[0].When.RosterComplete();
        var leader = _queues.FindIndex(static queue => queue.When.IsLeader().IsMet);
        _world.Isolate(_members[leader], node);
        await PassAsync(60);

        // After a recovery, the releases of the future voters are unknown.
        Assert.Null(await _members[leader].Groups.Drivers.Single().RecoverAsync());
        await PassAsync(20);
        var replacing = client.EnqueueAsync("new", new() { Id = "a", IfExists = JobConflict.Replace }).AsTask();

        Assert.True(await client.EnqueueAsync("plain"));
        var error = await Assert.ThrowsAnyAsync<GroupOfflineException>(() => replacing);
        Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted), (error.Reason, error.Outcome));
        Assert.Equal(["before", "plain"], _queues[leader].GetJobs(JobState.Waiting).Jobs.Select(_queues[leader].GetValue));
    });

    [Fact]
    public void An_unreachable_queue_leaves_a_stopping_node_time_to_leave_its_groups() => _world.Run(async () =>
    {
        await StartMembersAsync();
        await _queues[0].When.RosterComplete();
        var leader = _members[_queues.FindIndex(static queue => queue.When.IsLeader().IsMet)];
        var call = leader.Jobs.WorkQueue<string>("missing", new() { Role = GroupRole.Client }).EnqueueAsync("job").AsTask();

        var startedAt = Now;
        await leader.DisposeAsync();

        Assert.InRange((Now - startedAt).TotalSeconds, 0, 2.5);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => call);
    });

    [Fact, Slow]
    public void A_restore_duplicates_no_job_and_loses_none_that_was_enqueued_after_it() => _world.Run(async () =>
    {
        var store = Directory.CreateTempSubdirectory();
        try
        {
            await StartMembersAsync(node: new() { Backup = new Uri(store.FullName).AbsoluteUri, Policy = new() { SkipsBaselineLevels = true } });
            var (_, client) = await StartClientAsync();
            await client.EnqueueAsync("kept");
            await PassAsync(10);
            var time = Now;
            await PassAsync(1);
            await client.EnqueueAsync("discarded", new() { Id = "a" });
            Assert.NotNull(await client.GetStatusAsync("a")); // activates level 2, which the restore undoes
            await PassAsync(3);

            var leader = _queues.FindIndex(static queue => queue.Driver.Group.IsLeader);
            var restore = new ClusterClient(_members[(leader + 1) % 3].Local, static _ => null)
                .RestoreAsync(MemberReports.Create(_queues[leader].Driver.Group.Driver), time, default);
            List<string> sent = [];
            for (var laterCount = 0; laterCount < 5; await PassAsync(0.005))
            {
                laterCount += restore.IsCompleted ? 1 : 0; // a call that overlaps the restore may precede it, and then be discarded
                sent.Add($"{sent.Count}");
                await client.EnqueueAsync(sent[^1]);
            }

            Assert.Null(await restore);
            Assert.Null(await client.GetStatusAsync("a"));
            var seen = Collect();
            await PassAsync(20);
            Assert.Equal(["kept", .. sent.TakeLast(Math.Max(5, seen.Count - 1))], seen);
        }
        finally
        {
            foreach (var member in _members)
                await member.DisposeAsync();
            store.Delete(recursive: true);
        }
    });

    [Fact, Slow]
    public void Members_forget_the_clients_that_have_exited_or_were_killed() => _world.Run(async () =>
    {
        await StartMembersAsync();
        var (returning, returningClient) = await StartClientAsync();
        await returningClient.EnqueueAsync("job");
        _world.Isolate(returning);
        List<PeerId> ids = [];
        for (var i = 0; i < 12; i++)
        {
            var (node, client) = await StartClientAsync();
            ids.Add(node.Local.Id);
            await client.EnqueueAsync("job");
            if (i % 3 == 0)
                _world.Kill(node);
            else
                await node.DisposeAsync();
            await PassAsync(3);
            Assert.True(i % 3 == 0 || !IsKnown(ids[i]));
        }

        await PassAsync(330);
        Assert.DoesNotContain(ids.Append(returning.Local.Id), IsKnown);
        _world.Heal();
        Assert.True(await returningClient.EnqueueAsync("job"));

        bool IsKnown(PeerId id) => _members.Exists(member => member.Groups.Context.FindPeerEntry(id) is not null);
    });

    [Fact]
    public void An_oversized_batch_is_rejected_before_it_is_converted()
    {
        var request = new ClientRequest(new CommandNumber(1, 1, 0), new AdmissionSettings(1024, 0, []), new ClientJob[100_000], []);
        Assert.True((request with { Jobs = new ClientJob[JobLimits.MaxBatchItems] }).IsValid());
        var allocatedBytes = GC.GetAllocatedBytesForCurrentThread();

        Assert.False(request.IsValid());
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBytes, 0, 100_000);
    }
}
