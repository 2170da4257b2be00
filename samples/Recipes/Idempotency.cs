using System.Net;
using Microsoft.AspNetCore.Mvc;
using Mosaik;
using Mosaik.Collections;
using Mosaik.Jobs;

namespace Recipes;

internal sealed record Payment(string Payee, int Cents);

internal sealed record Receipt(Guid Id, Payment Payment);

/// <summary>A POST endpoint that a client can repeat on any replica, with the same <c>Idempotency-Key</c> header, for 24 hours.</summary>
internal static class Idempotency
{
    public static WebApplication Build(WebApplicationBuilder builder)
    {
        builder.AddMosaikCluster("payments")
            .AddTable<Guid, Receipt>("receipts").AddWorkQueue<Receipt>("transfers");
        var app = builder.Build();
        app.MapPost("/payments", PayAsync);
        return app;
    }

    // If your clients do not trust each other, add the authenticated user to the table's key.
    private static async Task<IResult> PayAsync(
        [FromHeader(Name = "Idempotency-Key")] Guid key, Payment payment, Table<Guid, Receipt> receipts, WorkQueue<Receipt> transfers)
    {
        var proposed = new Receipt(Guid.NewGuid(), payment);
        var receipt = await receipts.TransactAsync(t =>
        {
            if (t.TryGetValue(key, out var earlier))
                return earlier;

            // The response and the effect are committed together, so a crash cannot leave one without the other.
            t.Set(key, proposed, TimeSpan.FromHours(24));
            t.Enqueue(transfers, proposed);
            return proposed;
        });
        return receipt.Payment == payment ? Results.Ok(receipt) : Results.UnprocessableEntity("The key belongs to another payment.");
    }
}

internal static class IdempotencyDemo
{
    public static async Task RunAsync()
    {
        var data = Directory.CreateTempSubdirectory("recipes-");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        List<WebApplication> replicas = [];
        List<Guid> accepted = [];
        try
        {
            string[] names = ["a", "b", "c"];
            foreach (var name in names)
                await StartAsync(name);
            foreach (var name in names)
            {
                while (!replicas.TrueForAll(replica => NodeOf(replica).CheckReadiness().IsReady))
                    await Task.Delay(50);
                var (key, payment) = (Guid.NewGuid(), new Payment("ann", 500));
                var receipts = await Task.WhenAll(replicas.Select(replica => PostAsync(replica, key, payment)));
                await CrashOldestAsync();
                var repeated = await PostAsync(replicas[0], key, payment) ?? throw new InvalidOperationException("The repeat was rejected.");
                Check.That(receipts.All(receipt => receipt == repeated), "Three concurrent requests, and a fourth after a crash, got one receipt.");
                Check.That(await PostAsync(replicas[1], key, payment with { Cents = 1 }) is null, "The same key with another amount is rejected.");
                accepted.Add(repeated.Id);
                await StartAsync(name);
            }

            // Jobs arrive in commit order, so any duplicate precedes the job of this last payment.
            var last = await PostAsync(replicas[0], Guid.NewGuid(), new Payment("bob", 1));
            List<Guid> transferred = [];
            using var done = new CancellationTokenSource();
            await replicas[0].Services.GetRequiredService<WorkQueue<Receipt>>().ProcessAsync(async (job, _) =>
            {
                if (job.Value == last)
                    await done.CancelAsync();
                else
                    transferred.Add(job.Value.Id);
            }, new WorkerOptions { Concurrency = 1 }, done.Token);
            Check.That(transferred.ToHashSet().SetEquals(accepted), "Each payment has one transfer.");
        }
        finally
        {
            while (replicas.Count > 0)
                await CrashOldestAsync();
            data.Delete(recursive: true);
        }

        async Task StartAsync(string name)
        {
            var builder = WebApplication.CreateSlimBuilder(
            [
                "--urls=http://127.0.0.1:0", "--Logging:LogLevel:Default=None", "--Mosaik:Reach=ThisMachine", $"--Mosaik:Network={data.Name}",
                "--Mosaik:Replicas=3", $"--Mosaik:DataDirectory={Path.Combine(data.FullName, name)}", "--Mosaik:Allow=TemporaryDirectory",
            ]);
            var replica = Idempotency.Build(builder);
            await replica.StartAsync();
            replicas.Add(replica);
        }

        async Task CrashOldestAsync()
        {
            await using var replica = replicas[0];
            replicas.RemoveAt(0);
            NodeOf(replica).Abort();
        }

        // The client repeats its request while the service is unavailable. Null means that the service has rejected the key.
        async Task<Receipt?> PostAsync(WebApplication replica, Guid key, Payment payment)
        {
            while (true)
            {
                using var request = new HttpRequestMessage(HttpMethod.Post, $"{replica.Urls.First()}/payments") { Content = JsonContent.Create(payment) };
                request.Headers.Add("Idempotency-Key", key.ToString());
                using var response = await http.SendAsync(request);
                if (response.StatusCode == HttpStatusCode.UnprocessableEntity)
                    return null;
                if (response.StatusCode != HttpStatusCode.ServiceUnavailable)
                    return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<Receipt>();
                await Task.Delay(100);
            }
        }
    }

    private static Network NodeOf(WebApplication replica) => replica.Services.GetRequiredService<Network>();
}
