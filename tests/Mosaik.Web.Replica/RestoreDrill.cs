using System.Net;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Tests;

namespace Mosaik.Web.Replica;

/// <summary>The service of the restore drill. It appends numbers to a map, a table, a work queue, a state machine and a grain.</summary>
internal static class RestoreDrill
{
    public static WebApplication Build(WebApplicationBuilder builder)
    {
        builder.Services.AddMosaik("drill", OpenNode.Configure);
        foreach (var provider in (string[])["Clustering", "GrainStorage:Default"])
            builder.Configuration.AddInMemoryCollection([new($"Orleans:{provider}:ProviderType", "Mosaik"), new($"Orleans:{provider}:Timeout", $"{BusyMachine.Timeout}")]);
        builder.UseOrleans(silo => silo.ConfigureEndpoints(IPAddress.Loopback, builder.Configuration.GetValue<int>("SiloPort"), gatewayPort: 0));
        var app = builder.Build();
        var node = app.Services.GetRequiredService<Network>();
        var map = node.Collections.Map<int, int>("map", new() { WriteTimeout = BusyMachine.Timeout });
        var table = node.Collections.Table<int, int>("table", new() { WriteTimeout = BusyMachine.Timeout });
        var queue = node.Jobs.WorkQueue<int>("queue", new() { WriteTimeout = BusyMachine.Timeout });
        var machine = node.Groups.Join(GroupKey.FromSecret(UniqueId.From("machine")), static () => new NumberLog(), new GroupOptions { Name = "machine", RepeatableCalls = true });
        app.MapMosaikHealthChecks();
        app.MapGet("/map/{number}", async Task (int number) => await map.SetAsync(number, number));
        app.MapGet("/table/{number}", async Task (int number) => await table.SetAsync(number, number));
        app.MapGet("/queue/{number}", async Task (int number) => await queue.EnqueueAsync(number));
        app.MapGet("/machine/{number}", async Task (int number) => await machine.ExecuteAsync(number, new CallOptions { Timeout = BusyMachine.Timeout }));
        app.MapGet("/state/{number}", static (int number, IGrainFactory grains) => grains.GetGrain<INumbersGrain>(0).AppendAsync(number));
        app.MapGet("/map", () => map.Keys.Order());
        app.MapGet("/table", () => table.Select(static row => row.Key));
        app.MapGet("/queue", () => DrainAsync(queue));
        app.MapGet("/machine", async () => (await machine.QueryAsync(default, Consistency.Weak)).Result);
        app.MapGet("/state", static (IGrainFactory grains) => grains.GetGrain<INumbersGrain>(0).ReadAsync());
        return app;
    }

    /// <summary>Completes all waiting jobs, and returns their numbers. A negative number marks the end of the queue.</summary>
    private static async Task<List<int>> DrainAsync(WorkQueue<int> queue)
    {
        using var stop = new CancellationTokenSource();
        var (numbers, end) = (new List<int>(), -Environment.ProcessId);
        await queue.EnqueueAsync(end);
        await queue.ProcessAsync(
            (job, _) =>
            {
                numbers.Add(job.Value);
                return job.Value == end ? stop.CancelAsync() : Task.CompletedTask;
            },
            new WorkerOptions { Concurrency = 1 },
            stop.Token);
        return numbers.FindAll(static number => number >= 0);
    }

    [WireName("number-log")]
    private sealed class NumberLog : IStateMachine<int, Unit, int[]>
    {
        private readonly List<int> _numbers = [];

        public UniqueId Signature { get; } = UniqueId.From("number-log");

        public void Apply(int command, in ApplyContext context) => _numbers.Add(command);

        public int[] Query(Unit query) => [.. _numbers];
    }
}

internal interface INumbersGrain : IGrainWithIntegerKey
{
    Task AppendAsync(int number);

    Task<List<int>> ReadAsync();
}

internal sealed class NumbersGrain([PersistentState("numbers")] IPersistentState<List<int>> numbers) : Grain, INumbersGrain
{
    public Task AppendAsync(int number)
    {
        numbers.State.Add(number);
        return numbers.WriteStateAsync();
    }

    public Task<List<int>> ReadAsync() => Task.FromResult(numbers.State);
}
