using Mosaik.Functions;
using Mosaik.Testing;

namespace Mosaik.Tests.Testing;

/// <summary>The waits that .NET continues on the thread pool stay in the simulation.</summary>
public sealed class SimulatedWaitTests : IDisposable
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly SimulatedWorld _world = new();

    public static TheoryData<string> Waits { get; } = ["delay", "endless delay", "any", "wait", "without context", "timer", "semaphore", "source", "run"];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_failure_on_an_unsupported_runtime_names_its_version()
    {
        var scheduler = new SimulationScheduler { LocalWork = null };
        var error = Assert.Throws<SimulationException>(() => scheduler.RunUntil(static () => false, Hour));
        Assert.Contains($".NET {Environment.Version}", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_test_can_block_on_work_that_it_has_handed_to_the_pool() => _world.Run(async () =>
    {
        await _world.DelayAsync(Hour);
        using var finished = new ManualResetEventSlim();
        _ = Task.Run(finished.Set);
        Assert.True(finished.Wait(BusyMachine.Timeout));
    });

    [Theory, MemberData(nameof(Waits))]
    public void A_handler_is_canceled_on_the_thread_of_the_simulation(string wait) => _world.Run(async () =>
    {
        var function = new FunctionDefinition<int, int>("work");
        var (client, server) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        var (threads, startedAt) = (new List<int>(), _world.Time.GetUtcNow());
        server.Functions.Serve(function, async (number, call) =>
        {
            try
            {
                await WaitAsync(wait, call.CancellationToken);
                return number;
            }
            finally
            {
                threads.Add(Environment.CurrentManagedThreadId);
            }
        });

        await Assert.ThrowsAnyAsync<FunctionException>(async () => await client.Functions.Caller(function).CallAsync(1));
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Equal([Environment.CurrentManagedThreadId], threads);
        Assert.InRange((_world.Time.GetUtcNow() - startedAt).TotalSeconds, 30, 32);
    });

    [Fact]
    public void A_test_cancels_its_own_delay_without_a_step_in_time() => _world.Run(async () =>
    {
        using var cancellation = new CancellationTokenSource();
        var (delay, startedAt) = (WaitAsync("delay", cancellation.Token), _world.Time.GetUtcNow());
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => delay);
        Assert.Equal(startedAt, _world.Time.GetUtcNow());
    });

    private async Task WaitAsync(string wait, CancellationToken token)
    {
        using var timer = new PeriodicTimer(Hour, _world.Time);
        using var semaphore = new SemaphoreSlim(0);
        var source = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var registration = token.Register(source.SetCanceled);
        await (wait switch
        {
            "delay" => Task.Delay(Hour, _world.Time, token),
            "endless delay" => Task.Delay(Timeout.InfiniteTimeSpan, _world.Time, token),
            "any" => Task.WhenAny(Task.Delay(Hour, _world.Time, token), _world.DelayAsync(Hour)).Unwrap(),
            "wait" => _world.DelayAsync(Hour).WaitAsync(Hour, _world.Time, token),
            "without context" => DelayWithoutContextAsync(),
            "timer" => timer.WaitForNextTickAsync(token).AsTask(),
            "semaphore" => semaphore.WaitAsync(token),
            "source" => source.Task,
            _ => Task.Run(DelayWithoutContextAsync, token),
        });

        async Task DelayWithoutContextAsync() => await Task.Delay(Hour, _world.Time, token).ConfigureAwait(false);
    }
}
