using System.ComponentModel.DataAnnotations;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace StockService;

/// <summary>The web service. Every replica can serve every request.</summary>
public static class Service
{
    public static WebApplication Build(int replica, string[] args)
    {
        var builder = WebApplication.CreateBuilder(args);
        builder.Configuration.AddInMemoryCollection(Local.SettingsOf(replica, builder.Configuration, args));
        builder.Services.AddValidation();
        builder.AddMosaikCluster("stock-service")
            .UseFormat(DatumFormat.Postcard) // the commands are a compact postcard union
            .AddGroup("stock", static _ => new Stock())
            .AddProducer<LowStock>();
        if (builder.Configuration["OTEL_EXPORTER_OTLP_ENDPOINT"] is not null)
            Telemetry.Send(builder.Services, replica);
        var app = builder.Build();
        app.UseMosaikExceptionHandler(); // after a 503, the client can retry on any replica, because the order id makes it idempotent
        app.MapMosaikHealthChecks();

        app.MapGet("/stock/{item}", static async (string item, Group<Order, string, int, Receipt> stock, CancellationToken end) =>
            (await stock.QueryAsync(item, Consistency.Strong, end)).Result);
        app.MapPut("/deliveries/{id}", static async (Guid id, Parcel parcel, Group<Order, string, int, Receipt> stock, CancellationToken end) =>
            (await stock.ExecuteAsync(new Order.Deliver(id, parcel.Item, parcel.Count), end)).Reply);
        app.MapPut("/reservations/{id}", static async (
            Guid id, Parcel parcel, Group<Order, string, int, Receipt> stock, Producer<LowStock> alarm, CancellationToken end) =>
        {
            var receipt = (await stock.ExecuteAsync(new Order.Reserve(id, parcel.Item, parcel.Count), end)).Reply;
            if (receipt is { IsAccepted: true, Left: < 5 })
                alarm.TryWrite(new LowStock(parcel.Item, receipt.Left));
            return receipt.IsAccepted ? Results.Ok(receipt) : Results.Conflict(receipt);
        });
        return app;
    }

    public sealed record Parcel([Required] string Item, [Range(1, 1_000_000)] int Count);
}
