using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Services.Driver.Sessions;
using Mosaik.Testing;

namespace Mosaik.Tests.Services;

/// <summary>Tables, work queues, locks and rate limits share the session driver, so one rule covers the failure of all their sessions.</summary>
public sealed class SessionFailureTests
{
    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_failed_session_fails_the_liveness_check(bool failsInTimer)
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync("shop", new NetworkOptions { Replicas = 1 });
            var table = node.Collections.Table<int, int>("orders");
            await table.SetAsync(1, 1);
            Assert.False(node.CheckReadiness().NeedsRestart);

            var session = new FailingSession(node.Groups.Context, failsInTimer);
            session.Start(((Mosaik.Tables.Driver.TableMachine?)table.SharedInstance.CustomStateMachine)!.Driver.Writer.Group); // every table has this machine
            await session.Completion;
            Assert.True(session.HasFailedRequests);
            Assert.Contains("client session has failed", Assert.Single(node.CheckReadiness().RestartReasons));
        });
    }

    private sealed class FailingSession(GroupsContext context, bool failsInTimer) : SessionDriver<byte[], Unit>(context)
    {
        public bool HasFailedRequests { get; private set; }

        protected override TimeSpan NextBatchAt => TimeSpan.Zero;

        protected override TimeSpan Advance() => failsInTimer ? throw new InvalidDataException() : TimeSpan.MaxValue;

        protected override ValueTask SendAsync() => throw new InvalidDataException();

        protected override byte[][] RebuildBatch() => [];

        protected override void OnClosed() => HasFailedRequests = true;
    }
}
