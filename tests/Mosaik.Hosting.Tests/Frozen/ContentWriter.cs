using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>Writes to every object, and records each acknowledged write as lines of text. It never derives a line from a read.</summary>
/// <param name="lines">The content before the writes.</param>
internal sealed class ContentWriter(IEnumerable<string> lines)
{
    /// <summary>The expression of all schedules. Its first run is months after the samples are opened.</summary>
    public const string Cron = "0 3 1 7 *";

    // Both end long after the samples are opened.
    private static readonly DateTimeOffset Expiration = SampleClock.WrittenAt.AddYears(1);
    private static readonly TimeSpan Delay = TimeSpan.FromDays(365);

    private readonly SortedSet<string> _lines = new(lines, StringComparer.Ordinal);

    /// <summary>The expected content. The first word of a line names its object, and the lines of an ordered object sort in that order.</summary>
    public string[] Lines => [.. _lines];

    /// <summary>Adds four items to each object, and removes or changes items of this round and of the previous one.</summary>
    /// <param name="objects">The objects.</param>
    /// <param name="round">1 for the snapshots, 2 for the log after them, and 3 for the writes of a later release.</param>
    public async Task WriteAsync(StoredObjects objects, int round)
    {
        var first = 10 * round;
        await WriteJobsAsync(objects, round);
        for (var number = first; number < first + 4; number++)
        {
            await AddToCollectionsAsync(objects, Item.Create(number));
            await AddToTablesAsync(objects, Item.Create(number));
            await AddToMachinesAsync(objects, Item.Create(number));
        }

        await RemoveAsync(objects, first);
        if (round == 1)
        {
            await objects.Once.WriteAsync(Item.Create(1));
            Add($"once {Item.Create(1)}");
            return;
        }

        await RemoveAsync(objects, first - 9);
        var moved = first - 8;
        await objects.Shop.Customers.SetAsync(moved, new Customer($"moved{moved}@example.com", "Zug"));
        RemoveCustomer(moved);
        AddCustomer(moved, new Customer($"moved{moved}@example.com", "Zug"));
    }

    private async Task AddToCollectionsAsync(StoredObjects objects, Item item)
    {
        var key = $"k{item.Number}";
        await objects.Map.SetAsync(key, item);
        await objects.Vec.PushBackAsync(item);
        await objects.Set.AddAsync(key);
        await objects.Bids.SetAsync(100 - item.Number, key, item);
        await objects.Register.WriteAsync(item);
        _lines.RemoveWhere(static line => line.StartsWith("register ", StringComparison.Ordinal));
        Add($"map {key} {item}", $"vec {item}", $"set {key}", $"bids {100 - item.Number} {key} {item}", $"register {item}");
    }

    private async Task AddToTablesAsync(StoredObjects objects, Item item)
    {
        var (number, shop) = (item.Number, objects.Shop);
        var expires = number % 10 == 3;
        await objects.Stock.SetAsync(number, item, expires ? RowLifetime.Until(Expiration) : RowLifetime.Unlimited);
        await objects.Seats.SetAsync(number, item);
        Add($"stock {number} {item} expires {(expires ? $"{Expiration:u}" : "never")}", $"seats {number} {item} expires never");

        var (customer, order) = (new Customer($"{100 - number}@Example.com", number % 2 == 0 ? "Oslo" : "Bern"), new Order(100 - number, number + 0.25m));
        var id = await shop.TransactAsync(transaction =>
        {
            var next = transaction.Next(shop.OrderIds);
            transaction.Set(shop.Customers, number, customer);
            transaction.Set(shop.Orders, next, order);
            transaction.Enqueue(objects.Parcels, item, new JobOptions { Id = $"job{number}a" });
            transaction.Enqueue(objects.Parcels, item, new JobOptions { Id = $"job{number}b" });
            return next;
        });
        AddCustomer(number, customer);
        Add($"shop/orders {id:D16} {order.Customer} {order.Total}", $"shop/orders/by-customer {order.Customer} {order.Total} {id}");
        Add($"parcels/Waiting job{number}a {item}", $"parcels/Waiting job{number}b {item}");
#if !FIRST_RELEASE
        await objects.Catalog.Tags.SetAsync((number, $"t{100 - number}"), item);
        Add($"catalog/tags {number} t{100 - number} {item}", $"catalog/tags/by-tag t{100 - number} {number}");
#endif
    }

    private async Task AddToMachinesAsync(StoredObjects objects, Item item)
    {
        await objects.Typed.ExecuteOnceAsync(item, UniqueId.From($"call {item.Number}"));
        await objects.Handwritten.ExecuteAsync(item, new CallOptions());
        Add($"typed {item}", $"handwritten {item}");
        if (objects.Replayed is null)
            return;
        await objects.Replayed.ExecuteAsync(item, new CallOptions());
        Add($"replayed {item}");
    }

    private async Task RemoveAsync(StoredObjects objects, int number)
    {
        var key = $"k{number}";
        await objects.Map.RemoveAsync(key);
        await objects.Vec.PopFrontAsync();
        await objects.Set.RemoveAsync(key);
        await objects.Bids.RemoveAsync(key);
        await objects.Stock.RemoveAsync(number);
        await objects.Seats.RemoveRangeAsync(number, number + 1);
        await objects.Shop.Customers.RemoveAsync(number);
        Remove($"map {key} ", "vec ", $"set {key}", $"bids {100 - number} ", $"stock {number} ", $"seats {number} ");
        RemoveCustomer(number);

        // The group remembers the ids of its calls, so this repetition changes nothing.
        await objects.Typed.ExecuteOnceAsync(Item.Create(number), UniqueId.From($"call {number}"));
    }

    private async Task WriteJobsAsync(StoredObjects objects, int round)
    {
        await WriteJobsAsync(objects.Letters, round, failingRound: 2, new JobOptions());
        await WriteJobsAsync(objects.Mails, round, failingRound: 1, new JobOptions { Key = "ann", Headers = new Dictionary<string, string> { ["tenant"] = "7" } });

        var name = $"schedule{round}";
        await objects.Mails.SetScheduleAsync(name, Cron, Item.Create(round));
        if (round == 2)
            await objects.Mails.PauseScheduleAsync(name);
        Add($"mails/schedules {name} {Cron}{(round == 2 ? " paused" : "")}");
        if (round > 1 || !objects.HasRecurringJob)
            return;
        await BusyMachine.UntilAsync(() => objects.Letters.GetSchedules().Count > 0);
        Add($"letters/schedules report {Cron}");
    }

    /// <summary>A worker would take every waiting job, so a queue gets none before the round of its dead letter.</summary>
    private async Task WriteJobsAsync(WorkQueue<Item> queue, int round, int failingRound, JobOptions options)
    {
        var first = 10 * round;
        if (round == failingRound)
        {
            await EnqueueAsync(first, JobState.DeadLetter, " after 1 attempt: undeliverable");
            using var stop = new CancellationTokenSource();
            var worker = queue.ProcessAsync(static async (job, _) => await job.FailAsync("undeliverable"), null, stop.Token);
            await BusyMachine.UntilAsync(() => queue.GetDeadLetters().Count > 0);
            await stop.CancelAsync();
            await worker;
        }

        await EnqueueAsync(first + 1, JobState.Delayed);
        for (var number = first + 2; number < first + 5; number++)
            await EnqueueAsync(number, round < failingRound ? JobState.Delayed : JobState.Waiting);

        async Task EnqueueAsync(int number, JobState state, string failure = "")
        {
            await queue.EnqueueAsync(Item.Create(number), options with { Id = $"job{number}", Delay = state == JobState.Delayed ? Delay : default });
            Add($"{queue.Name}/{state} job{number} {Item.Create(number)}{(options.Key is null ? "" : " key ann tenant=7")}{failure}");
        }
    }

    private void AddCustomer(int number, Customer customer) => Add(
        $"shop/customers {number} {customer.Email} {customer.City}",
        $"shop/customers/by-email {customer.Email} {number}",
        $"shop/customers/by-city {customer.City} {number}");

    private void RemoveCustomer(int number)
    {
        var words = _lines.Single(line => line.StartsWith($"shop/customers {number} ", StringComparison.Ordinal)).Split(' ');
        Remove($"shop/customers {number} ", $"shop/customers/by-email {words[2]} {number}", $"shop/customers/by-city {words[3]} {number}");
    }

    private void Add(params string[] added) => _lines.UnionWith(added);

    /// <summary>Removes the first line with each prefix.</summary>
    private void Remove(params string[] prefixes)
    {
        foreach (var prefix in prefixes)
            _lines.Remove(_lines.First(line => line.StartsWith(prefix, StringComparison.Ordinal)));
    }
}
