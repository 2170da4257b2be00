using Microsoft.EntityFrameworkCore;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>A synchronous save blocks until the queue has a new subscription, so it cannot run in virtual time like <see cref="SqlOutboxTests"/>.</summary>
public sealed class OutboxSubscriptionTests
{
    [Fact]
    public async Task A_synchronous_save_subscribes_to_a_new_type()
    {
        await using var shop = await OutboxShop.StartAsync();
        using var stop = new CancellationTokenSource();
        var oldWorker = shop.Mails.ProcessAsync(static (_, _) => Task.CompletedTask, new() { ConsumerGroup = "billing", Types = ["old"] }, stop.Token);
        await BusyMachine.UntilAsync(() => GetTypes() is ["old"]);
        await stop.CancelAsync();
        await oldWorker;
        shop.Mails.Driver.DeclareWorker(new() { ConsumerGroup = "billing", Types = ["old", "new"] });

        var db = shop.Open();
        db.Enqueue(shop.Mails, "invoice", new() { Type = "new" });
        db.SaveChanges();

        Assert.Equal(["old", "new"], GetTypes());

        string[] GetTypes() => shop.Mails.Driver.Read(static replica => replica.FindGroup("billing")?.Policy.Subscription.Types ?? []);
    }
}
