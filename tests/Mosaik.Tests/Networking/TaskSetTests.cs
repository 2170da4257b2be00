using Mosaik.Networking.Driver;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Tests.Networking;

/// <summary>Tasks that an owner starts and waits for.</summary>
public sealed class TaskSetTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly SimulationScheduler _scheduler = new();
    private readonly TaskSet _tasks;

    public TaskSetTests() => _tasks = new TaskSet(_scheduler);

    private Task DelayAsync(TimeSpan duration) => Task.Delay(duration, _scheduler.TimeProvider);

    private void Run(Func<Task> body) => _scheduler.Run(body, 100 * Second, "the test");

    [Fact]
    public void WhenEmpty_also_waits_for_tasks_started_by_other_tasks() => Run(async () =>
    {
        await _tasks.WhenEmptyAsync();
        _tasks.Start(() => DelayAsync(2 * Second));
        _tasks.Start(async () =>
        {
            await DelayAsync(3 * Second);
            _tasks.Start(() => DelayAsync(4 * Second));
        });
        Assert.Equal(2, _tasks.Count);
        var other = _scheduler.Start(async () => await _tasks.WhenEmptyAsync());
        await _tasks.WhenEmptyAsync();
        Assert.Equal(7, _scheduler.Now.TotalSeconds);
        Assert.Equal(0, _tasks.Count);
        await other;
    });

    [Fact]
    public void A_task_failure_is_rethrown_to_the_waiter() => Run(async () =>
    {
        _tasks.Start(() => throw new InvalidDataException("at once"));
        await Assert.ThrowsAsync<InvalidDataException>(async () => await _tasks.WhenEmptyAsync());
        Assert.Equal(0, _tasks.Count);
    });
}
