using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Worker;

/// <summary>
/// A replica for the fault drill. The setting <c>Drill</c> selects a faulty release, and each line on stdin is a command that is answered
/// with one line on stdout.
/// </summary>
internal sealed class DrillReplica(string release)
{
    private static readonly CollectionOptions Patient = new() { WriteTimeout = TimeSpan.FromMinutes(5) };

    private readonly ShiftedClock _clock = new();
    private readonly List<byte[]> _ballast = [];
    private volatile bool _isDependencyDown;

    public async Task RunAsync(HostApplicationBuilder builder)
    {
        builder.Services.AddMosaik("drill", options => OpenNode.Configure(options) with
        {
            TimeProvider = builder.Configuration.GetValue<bool>("ShiftsClock") ? _clock : options.TimeProvider,
            HungJobThreshold = release == "hanging-handler" ? TimeSpan.FromSeconds(6) : options.HungJobThreshold,
        });
        using var host = builder.Build();
        await host.StartAsync();
        var commands = Open(host.Services.GetRequiredService<Network>());
        Console.WriteLine("started");
        while (await Console.In.ReadLineAsync() is { } line)
        {
            await commands[line]();
            Console.WriteLine(line);
        }

        await host.StopAsync();
    }

    private static Func<Task> Wrap(Action action) => () =>
    {
        action();
        return Task.CompletedTask;
    };

    private static async Task FillAsync(Table<string, string> table)
    {
        try
        {
            for (var row = 0; ; row++)
                await table.SetAsync($"ballast/{row}", new string('x', 100_000));
        }
        catch (QuotaExceededException)
        {
            // The table is full, as intended.
        }
    }

    private Dictionary<string, Func<Task>> Open(Network network)
    {
        var orders = network.Collections.Table<string, string>("orders", Patient);
        var mail = network.Jobs.WorkQueue<string>("mail", new() { WriteTimeout = Patient.WriteTimeout, MaxBytes = 1 << 20, ConsumerGroups = ["default"] });
        var ledger = network.Groups.Join(GroupKey.FromSecret("ledger"), () => new Ledger(release), new GroupOptions { Name = "ledger" });
        CollectionReader stock = release switch
        {
            "changed-type" => network.Collections.Map<string, long>("stock"),
            "faulty-migration" => network.Collections.Map<string, long>(
                "stock-2", new() { Migration = CollectionMigration.FromMap<string, int, long>("stock", static _ => throw new FormatException()) }),
            _ => network.Collections.Map<string, int>("stock", Patient),
        };
        if (release != "no-worker")
            _ = mail.ProcessAsync(HandleAsync, new() { MaxAttempts = 1000, RetryDelay = TimeSpan.FromSeconds(0.2), MaxRetryDelay = TimeSpan.FromSeconds(1) });
        return new(StringComparer.Ordinal)
        {
            ["ready"] = () => UntilAsync(() => network.CheckReadiness().IsReady),
            ["alone"] = () => UntilAsync(() => network.Groups.Drivers.All(static group => group.Bonds.IsEmpty && group.Status.Current.Leader is null)),
            ["verify"] = VerifyAsync,
            ["write"] = async () => await orders.SetAsync("written", "", TimeSpan.FromMinutes(10)),
            ["write-in-future"] = WriteInFutureAsync,
            ["enqueue"] = async () => await mail.EnqueueAsync("job"),
            ["fill-queue"] = () => Task.WhenAll(Enumerable.Range(0, 20).Select(_ => mail.EnqueueAsync("job".PadRight(49_000)).AsTask())),
            ["fill-table"] = () => FillAsync(orders),
            ["clear-table"] = async () => await orders.ClearAsync(),
            ["execute"] = Wrap(() => _ = ledger.ExecuteAsync(1).AsTask()),
            ["break-dependency"] = Wrap(() => _isDependencyDown = true),
            ["repair-dependency"] = Wrap(() => _isDependencyDown = false),
            ["leak"] = Wrap(Leak),
            ["release"] = Wrap(ReleaseLeak),
            ["clock-ahead"] = Wrap(() => _clock.Shift = TimeSpan.FromSeconds(20)),
            ["clock-month-ahead"] = Wrap(() => _clock.Shift = TimeSpan.FromDays(30)),
            ["clock-correct"] = Wrap(() => _clock.Shift = TimeSpan.Zero),
            ["produce"] = Wrap(() => network.Streams.Produce<Order>()),
            ["consume"] = Wrap(() => _ = release == "renamed-message" ? network.Streams.Consume<Purchase>() : (object)network.Streams.Consume<Order>()),
        };

        async Task HandleAsync(Job<string> job, CancellationToken cancellationToken)
        {
            if (_isDependencyDown)
                throw new IOException("The mail server is down.");
            if (release == "hanging-handler")
                await Task.Delay(Timeout.Infinite, cancellationToken);
            await orders.SetAsync(job.Value.Trim(), "sent", cancellationToken: cancellationToken);
        }

        async Task VerifyAsync()
        {
            var id = $"{Guid.NewGuid()}";
            await ((Map<string, int>)stock).SetAsync(id, 1);
            await orders.SetAsync($"expiring/{id}", "", RowLifetime.Until(DateTimeOffset.UtcNow.AddHours(1)));
            await ledger.ExecuteAsync(0, new CallOptions { Timeout = Patient.WriteTimeout });
            await mail.EnqueueAsync(id);
            await UntilAsync(() => orders.ContainsKey(id));
            _ = await orders.GetAsync($"expiring/{id}") ?? throw new InvalidOperationException("The row has expired early.");
        }

        async Task WriteInFutureAsync()
        {
            do
            {
                await Task.Delay(100);
                await orders.SetAsync("future", "", TimeSpan.FromDays(40));
            }
            while (orders.Find("future")?.ExpiresAt < DateTimeOffset.UtcNow.AddDays(60));
        }

        static async Task UntilAsync(Func<bool> condition)
        {
            while (!condition())
                await Task.Delay(50);
        }
    }

    private void Leak()
    {
        while (GC.GetTotalMemory(forceFullCollection: false) < 0.85 * GC.GetGCMemoryInfo().TotalAvailableMemoryBytes)
            _ballast.Add(new byte[1 << 20]);
        GC.Collect();
    }

    private void ReleaseLeak()
    {
        _ballast.Clear();
        GC.Collect();
    }

    internal sealed record Order(int Id);

    internal sealed record Purchase(int Id);

    private sealed class ShiftedClock : TimeProvider
    {
        public TimeSpan Shift { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Shift;
    }

    /// <summary>A counter that blocks at 1 or throws at 2 in the faulty releases.</summary>
    private sealed class Ledger(string release) : IStateMachine<int, Unit, int>
    {
        private int _sum;

        public UniqueId Signature { get; } = UniqueId.From("drill ledger");

        public void Apply(int command, in ApplyContext context)
        {
            _sum += command;
            if (release == "blocking-apply" && _sum == 1)
                Thread.Sleep(Timeout.Infinite);
            if (release == "throwing-apply" && _sum == 2)
                throw new InvalidOperationException("The ledger has a bug.");
        }

        public int Query(Unit query) => _sum;
    }
}
