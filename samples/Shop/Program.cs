using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Jobs;
using Mosaik.Primitives;

var refusedStart = new RefusedStart(); // until the service has started, an error exits with code 78
var builder = WebApplication.CreateBuilder(args);
builder.Configuration.AddCommandLine(args, new Dictionary<string, string> { ["--data"] = "Mosaik:DataDirectory" });
builder.AddMosaikCluster(builder.Environment.ApplicationName)
    .UseFormat(DatumFormat.Json(new JsonSerializerOptions { IncludeFields = true, Converters = { new JsonStringEnumConverter() } }))
    .AddDatabase<ShopDatabase>("main")
    .AddStorefront()
    .AddWorkQueue<Shipment>("shipments").AddWorker<Shipper>();

var app = builder.Build();
app.Lifetime.ApplicationStarted.Register(refusedStart.Dispose);
app.UseStorefront();
app.MapMosaikHealthChecks(); // /live and /ready
if (app.Environment.IsDevelopment())
    app.MapMosaikUi(); // in production, add RequireAuthorization

app.MapGet("/stock/{item}", (string item, ShopDatabase db) =>
    db.Stock.TryGetValue(item, out var count) ? Results.Ok(count) : Results.NotFound());

app.MapPut("/stock/{item}", async (string item, int count, ShopDatabase db, News news) =>
{
    await db.Stock.SetAsync(item, count);
    await news.SendAsync($"{item}: {count} in stock");
    return Results.NoContent();
});

app.MapPost("/orders/{item}", async (string item, ShopDatabase db, WorkQueue<Shipment> shipments, News news) =>
{
    var left = await db.TransactAsync<int?>(t =>
    {
        if (!t.TryGetValue(db.Stock, item, out var count) || count < 1)
            return null;
        var id = t.Next(db.OrderIds);
        t.Set(db.Stock, item, count - 1);
        t.Add(db.Orders, id, new Order(item));
        t.Enqueue(shipments, new Shipment(id));
        return count - 1;
    });
    if (left is null)
        return Results.Conflict("sold out");
    await news.SendAsync($"{item}: one sold, {left} left");
    return Results.Ok(left);
}).RequireRateLimiting("orders");

await app.RunAsync();

internal sealed record Shipment(long Order);

internal sealed class Shipper(ShopDatabase db) : IWorker<Shipment>
{
    public async Task RunAsync(Job<Shipment> job, CancellationToken cancellationToken)
    {
        await db.TransactAsync(t => t.Update(db.Orders, job.Value.Order, order => order with { IsShipped = true }), cancellationToken);
        Console.WriteLine($"shipped order {job.Value.Order}");
    }
}
