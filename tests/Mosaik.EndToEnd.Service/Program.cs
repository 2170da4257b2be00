// A replica of the service that the deployment tests operate: a map, a state machine, locks and Data Protection keys, all with the
// default timeouts. eng/compat runs it beside the latest release's own build, so both must keep the same data and answer the same requests.
//
// stdout: node ADDRESS | url URL | stalled MILLISECONDS | log lines
using System.Diagnostics;
using Microsoft.AspNetCore.DataProtection;
using Mosaik;
using Mosaik.EndToEnd.Service;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddSimpleConsole(static o => o.SingleLine = true).SetMinimumLevel(LogLevel.Warning).AddFilter("Mosaik.Groups", LogLevel.Information);
var mosaik = builder.Services.AddMosaik("deployed", OpenNode.Configure)
    .AddMap<int, string>("items")
    .AddGroup("ledger", static _ => new Ledger());
mosaik.AddAccounts(builder.Configuration["AccountRelease"]);
if (builder.Configuration.GetValue<bool>("Orders"))
    mosaik.AddOrders();
builder.Services.AddMosaikLocks();
builder.Services.AddDataProtection().SetApplicationName("deployed").PersistKeysToMosaik();

await using var app = builder.Build();
app.UseMosaikExceptionHandler();
app.MapMosaikHealthChecks();
app.MapData();
app.MapLocks();
app.MapAccounts(builder.Configuration["AccountRelease"]);
if (builder.Configuration.GetValue<bool>("Orders"))
    app.MapOrders();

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
