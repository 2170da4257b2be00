using Mosaik.Functions;
using Mosaik.Testing;

namespace Mosaik.Tests.Functions;

/// <summary>A caller's node and two nodes for handlers, in virtual time.</summary>
internal sealed record FunctionWorld(SimulatedWorld World, Network Client, Network A, Network B)
{
    /// <summary>Waits for the requested number of milliseconds, and returns the name of its node.</summary>
    public static FunctionDefinition<int, string> Sleep { get; } = new("sleep");

    /// <summary>The node of each started call of <see cref="Sleep"/>.</summary>
    public List<Network> Starts { get; } = [];

    public static void Run(Func<FunctionWorld, Task> test, NetworkOptions? client = null, NetworkOptions? handlers = null)
    {
        using var world = new SimulatedWorld();
        world.Run(async () => await test(
            new FunctionWorld(world, await world.StartAsync("f", client), await world.StartAsync("f", handlers), await world.StartAsync("f", handlers))));
    }

    public static async Task<FunctionException> FailsAsync<T>(ValueTask<T> call, CallOutcome outcome, string text)
    {
        var error = await Assert.ThrowsAsync<FunctionException>(call.AsTask);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Equal(outcome, error.Outcome);
        return error;
    }

    public static Task<string[]> CallManyAsync(Caller<int, string> caller, int count, int milliseconds) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(_ => caller.CallAsync(milliseconds).AsTask()));

    public FunctionHandler Serve(Network node, HandlerOptions? options = null, FunctionDefinition<int, string>? function = null) => node.Functions.Serve(
        function ?? Sleep,
        async (milliseconds, call) =>
        {
            Starts.Add(node);
            await DelayAsync(milliseconds / 1000.0).WaitAsync(call.CancellationToken);
            return node == A ? "a" : "b";
        },
        options);

    public async Task<Caller<int, string>> ConnectAsync(int handlers, FunctionDefinition<int, string>? function = null)
    {
        var caller = Client.Functions.Caller(function ?? Sleep);
        await caller.When.Available().AtLeast(handlers).WaitAsync(TimeSpan.FromSeconds(60));
        return caller;
    }

    public async Task<double> MeasureAsync(Task task)
    {
        var start = World.Time.GetTimestamp();
        await task;
        return World.Time.GetElapsedTime(start).TotalSeconds;
    }

    public Task DelayAsync(double seconds) => World.DelayAsync(TimeSpan.FromSeconds(seconds));
}
