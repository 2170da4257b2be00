using Microsoft.Extensions.Logging;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Reproduces rare scheduling races of a busy machine by delaying each task in turn.</summary>
public sealed class LateThreadTests : IDisposable
{
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Disposal_logs_no_warning_whichever_task_is_delayed() => _world.Run(async () =>
    {
        var scheduler = new LateScheduler(_world.Discovery.Scheduler);
        Network[] nodes = [await StartAsync(), await StartAsync()];

        for (var late = 0; late == 0 || scheduler.WasLate; late++)
        {
            var producer = nodes[0].Streams.Produce<int>($"stream {late}");
            await _world.SyncAsync(nodes);
            await _world.DelayAsync(1);

            scheduler.HoldBack(late);
            var consumer = nodes[1].Streams.Consume<int>(producer.StreamId);
            await _world.WithinAsync(producer.WriteAsync(late));
            Assert.Equal([late], await _world.TakeAsync(consumer, 1));
            await _world.WithinAsync(consumer.DisposeAsync());
            await _world.WithinAsync(producer.DisposeAsync());

            Assert.DoesNotContain(_log.Lines, static l => l.Level >= LogLevel.Warning);
            Assert.True(scheduler.WasLate || late > 10, $"only {late} tasks were seen");
        }

        Task<Network> StartAsync() =>
            _world.Discovery.StartAsync(configure: options => options with { Scheduler = scheduler, LoggerFactory = _log }, gossip: static _ => null);
    });

    /// <summary>Runs tasks on the simulation scheduler and delays one of them until all independent tasks have run.</summary>
    private sealed class LateScheduler(SimulationScheduler simulation) : TaskScheduler
    {
        private int _before = -1;

        public bool WasLate => _before < 0;

        public override int MaximumConcurrencyLevel => 1;

        /// <summary>Selects the task to delay: the one queued after <paramref name="before"/> others.</summary>
        public void HoldBack(int before) => _before = before;

        protected override void QueueTask(Task task)
        {
            var isLate = _before-- == 0;
            _ = Task.Factory.StartNew(RunAsync, CancellationToken.None, TaskCreationOptions.None, simulation);

            async Task RunAsync()
            {
                if (isLate)
                    await Task.Delay(TimeSpan.FromMilliseconds(200), simulation.TimeProvider);
                TryExecuteTask(task);
            }
        }

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task>? GetScheduledTasks() => null;
    }
}
