using System.Net;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>A state machine blocks its group's event loop. The nodes run in real time, because a blocked thread would stop virtual time.</summary>
public sealed class BlockedApplyTests
{
    private const int AbandonedEvent = 9435;

    [Theory, Slow]
    [InlineData(false), InlineData(true)]
    public async Task Disposal_does_not_wait_for_a_blocked_state_machine(bool blocksInQuery)
    {
        var cancellation = TestContext.Current.CancellationToken;
        using var gate = new ManualResetEventSlim();
        var (machine, log) = (new Blocker(gate), new ListLogger());
        var options = new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)], LoggerFactory = log };
        await using var node = await ProtocolNode.StartAsync($"blocked-{Guid.NewGuid()}", options, cancellation);
        var group = node.Groups.Join(GroupWorld.Key, machine, GroupOptions.Replicas(1));
        try
        {
            await group.When.Online();
            var blockedCall = blocksInQuery ? group.QueryAsync(1, Consistency.Weak, cancellation).AsTask() : (Task)group.ExecuteAsync(1, cancellation).AsTask();
            await machine.HasBlocked.Task.WaitAsync(BusyMachine.Timeout, cancellation);
            var queuedCall = group.ExecuteAsync(2, cancellation).AsTask();

            await group.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1), cancellation);

            await Assert.ThrowsAsync<GroupTerminatedException>(() => queuedCall.WaitAsync(BusyMachine.Timeout, cancellation));
            await node.DisposeAsync().AsTask().WaitAsync(BusyMachine.Timeout, cancellation);
            Assert.False(blockedCall.IsCompleted);
            Assert.Single(log.Lines, static line => line.Id == AbandonedEvent);
        }
        finally
        {
            gate.Set();
        }

        await group.Completion.WaitAsync(BusyMachine.Timeout, cancellation); // the group stops once the state machine returns
    }

    [WireName("Blocker")]
    private sealed class Blocker(ManualResetEventSlim gate) : IStateMachine<int, int, int>
    {
        public TaskCompletionSource HasBlocked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public UniqueId Signature { get; } = UniqueId.From("blocker");

        public IStateSync StateSync { get; } = new LogReplaySync(typeof(Blocker));

        public void Apply(int command, in ApplyContext context) => Query(command);

        public int Query(int query)
        {
            HasBlocked.TrySetResult();
            gate.Wait();
            return query;
        }
    }
}
