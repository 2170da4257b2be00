using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Recipes;

internal enum OrderState { AwaitingPayment, Paid, Expired, Refunded }

internal enum StepKind { Expire, Ship, Refund }

internal sealed record SagaStep(int Order, StepKind Kind);

/// <summary>Ships an order that is paid in time, and refunds a payment that arrives after the order has expired.</summary>
/// <remarks>Each method checks the state before it changes the state, so repeating a call or a job has no effect.</remarks>
internal sealed class Saga(Table<int, OrderState> orders, WorkQueue<SagaStep> steps, Func<SagaStep, CancellationToken, Task> callPartner)
{
    public static readonly TimeSpan TimeToPay = TimeSpan.FromSeconds(30);

    public async Task PlaceAsync(int order) => await orders.TransactAsync(t =>
    {
        if (t.ContainsKey(order))
            return;
        t.Set(order, OrderState.AwaitingPayment);
        t.Enqueue(steps, new SagaStep(order, StepKind.Expire), new JobOptions { Delay = TimeToPay });
    });

    public async Task RecordPaymentAsync(int order) => await orders.TransactAsync(t =>
    {
        switch (t.GetRequired(order))
        {
            case OrderState.AwaitingPayment:
                t.Set(order, OrderState.Paid);
                t.Enqueue(steps, new SagaStep(order, StepKind.Ship));
                break;
            case OrderState.Expired:
                t.Set(order, OrderState.Refunded);
                t.Enqueue(steps, new SagaStep(order, StepKind.Refund));
                break;
        }
    });

    /// <summary>The job handler. In a host, this method implements <see cref="IWorker{T}"/>.</summary>
    public async Task RunAsync(Job<SagaStep> job, CancellationToken cancellationToken)
    {
        if (job.Value.Kind != StepKind.Expire)
        {
            await callPartner(job.Value, cancellationToken); // a job can run twice, so send the step as the partner's idempotency key
            return;
        }

        // The timeout is never canceled, because a cancellation could come too late anyway. The state decides the race.
        await orders.TransactAsync(t =>
        {
            if (t.Find(job.Value.Order)?.Value == OrderState.AwaitingPayment)
                t.Set(job.Value.Order, OrderState.Expired);
        }, cancellationToken);
    }
}

internal static class SagaDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        HashSet<SagaStep> calls = [];
        var cluster = await new Cluster<Saga>(world, node =>
        {
            var steps = node.Jobs.WorkQueue<SagaStep>("steps");
            var saga = new Saga(node.Collections.Table<int, OrderState>("orders"), steps, (step, _) => Task.FromResult(calls.Add(step)));
            _ = steps.ProcessAsync(saga.RunAsync); // runs until the replica crashes
            return saga;
        }).StartAsync();

        for (var early = 0; early < 9; early += 3)
        {
            var (racing, late) = (early + 1, early + 2);
            await Task.WhenAll(cluster[0].PlaceAsync(early), cluster[0].PlaceAsync(racing), cluster[0].PlaceAsync(late));
            await Task.WhenAll(PayAsync(early, TimeSpan.Zero), PayAsync(racing, Saga.TimeToPay), PayAsync(late, 2 * Saga.TimeToPay), cluster.CrashOldestAsync());
            await world.DelayAsync(TimeSpan.FromSeconds(5));
            Check.That(
                (CallsFor(early), CallsFor(racing), CallsFor(late)) is ([StepKind.Ship], [_], [StepKind.Refund]),
                "After a crash, the early payment is shipped, the late payment is refunded, and a payment at the deadline has one outcome.");
        }

        StepKind[] CallsFor(int order) => [.. calls.Where(call => call.Order == order).Select(call => call.Kind)];

        // The payment provider delivers its notification twice, to different replicas.
        async Task PayAsync(int order, TimeSpan delay)
        {
            var (first, second) = (cluster[1], cluster[2]);
            await world.DelayAsync(delay);
            await Task.WhenAll(first.RecordPaymentAsync(order), second.RecordPaymentAsync(order));
        }
    }
}
