using Mosaik.Collections;

var builder = WebApplication.CreateBuilder(args);

// With "--data DIR" the replica keeps its identity and the map on disk.
builder.Configuration.AddCommandLine(args, new Dictionary<string, string> { ["--data"] = "Mosaik:DataDirectory" });
builder.Services.AddMosaik("MosaikService1").AddMap<string, int>("stock"); // settings: "Mosaik" in appsettings.json
var app = builder.Build();

app.UseMosaikExceptionHandler(); // 503 with Retry-After while the replicas have no leader
app.MapMosaikHealthChecks(); // /live and /ready

app.MapGet("/stock/{item}", (string item, Map<string, int> stock) =>
    stock.TryGetValue(item, out var count) ? Results.Ok(count) : Results.NotFound());

app.MapPut("/stock/{item}", async (string item, int count, Map<string, int> stock, CancellationToken end) =>
{
    await stock.SetAsync(item, count, end); // waits for a leader, and returns when it is written; every replica has it a moment later
    return Results.NoContent();
});

await app.RunAsync();
