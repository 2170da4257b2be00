// A replica of the service that the deployment tests operate: a map, a state machine, locks and Data Protection keys, all with the
// default timeouts. eng/compat also builds it against the released version, so it uses only the released API.
//
// stdout: node ADDRESS | url URL | stalled MILLISECONDS | log lines
using System.Diagnostics;
using Microsoft.AspNetCore.DataProtection;
using Mosaik;
using Mosaik.EndToEnd.Service;
using Mosaik.Groups;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddSimpleConsole(static o => o.SingleLine = true).SetMinimumLevel(LogLevel.Warning).AddFilter("Mosaik.Groups", LogLevel.Information);
var mosaik = builder.Services.AddMosaik("deployed")
    .AddMap<int, string>("items")
    .AddGroup("ledger", static _ => new Ledger(), o => builder.Configuration.GetValue<bool>("Learner") ? o with { Role = GroupRole.Learner } : o);
mosaik.AddAccounts(builder.Configuration["AccountRelease"]);
#if HAS_QUEUES
if (builder.Configuration.GetValue<bool>("Orders"))
    mosaik.AddOrders();
#endif
builder.Services.AddMosaikLocks();
builder.Services.AddDataProtection().SetApplicationName("deployed").PersistKeysToMosaik();

await using var app = builder.Build();
app.UseMosaikExceptionHandler();
app.MapMosaikHealthChecks();
app.MapData();
app.MapLocks();
app.MapAccounts(builder.Configuration["AccountRelease"]);
#if HAS_QUEUES
if (builder.Configuration.GetValue<bool>("Orders"))
    app.MapOrders();
#endif

var node = app.Services.GetRequiredService<Network>().Local;
Console.WriteLine($"node {node.Id}@{node.Address.EndPoints.First()}");
var watching = ReportStallsAsync(app.Lifetime.ApplicationStopped);
await app.StartAsync();
Console.WriteLine($"url {app.Urls.Single()}");
await app.WaitForShutdownAsync();
await watching;

// Lets a test distinguish a process that got no CPU time from a fault.
static async Task ReportStallsAsync(CancellationToken stopped)
{
    while (!stopped.IsCancellationRequested)
    {
        var start = Stopwatch.GetTimestamp();
        await Task.Delay(100, CancellationToken.None);
        if (Stopwatch.GetElapsedTime(start) is { TotalSeconds: > 1 } stall)
            Console.WriteLine($"stalled {(long)stall.TotalMilliseconds}");
    }
}
