using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>Reads everything that a node's objects contain, in the form of <see cref="ContentWriter.Lines"/>.</summary>
internal static class ContentReader
{
    private const string BarrierPrefix = "barrier/";

    // An outbox adds this header to its jobs, so the program has not written it.
    private const string OutboxHeader = "mosaik-table";

    // Finished jobs are left out, because a queue remembers them only for minutes.
    private static readonly JobState[] States = [JobState.Waiting, JobState.Delayed, JobState.Running, JobState.DeadLetter];

    public static async Task<string[]> ReadAsync(StoredObjects objects)
    {
        await DrainOutboxAsync(objects);
        string[] lines =
        [
            .. await ReadCollectionsAsync(objects),
            .. await ReadTableAsync("stock", objects.Stock),
            .. await ReadTableAsync("seats", objects.Seats),
            .. await ReadShopAsync(objects.Shop),
#if !FIRST_RELEASE
            .. await ReadCatalogAsync(objects.Catalog),
#endif
            .. await ReadQueueAsync(objects.Letters),
            .. await ReadQueueAsync(objects.Mails),
            .. await ReadQueueAsync(objects.Parcels),
            .. await ReadMachineAsync("typed", objects.Typed),
            .. await ReadMachineAsync("handwritten", objects.Handwritten),
            .. objects.Replayed is null ? [] : await ReadMachineAsync("replayed", objects.Replayed),
        ];

        // The sort is stable, so the comparison also checks the order within each object.
        return [.. lines.OrderBy(static line => line.Split(' ')[0], StringComparer.Ordinal)];
    }

    /// <summary>An outbox forwards in commit order, so it has forwarded all stored jobs when a new job arrives.</summary>
    private static async Task DrainOutboxAsync(StoredObjects objects)
    {
        var id = $"{BarrierPrefix}{Guid.NewGuid()}";
        await objects.Shop.TransactAsync(transaction => transaction.Enqueue(objects.Parcels, Item.Create(0), new JobOptions { Id = id }));
        await BusyMachine.UntilAsync(() => objects.Parcels.GetJobs(JobState.Waiting).Jobs.Any(job => job.Id == id));
    }

    private static async Task<string[]> ReadCollectionsAsync(StoredObjects objects)
    {
        await objects.Map.CatchUpAsync();
        await objects.Vec.CatchUpAsync();
        await objects.Set.CatchUpAsync();
        await objects.Bids.CatchUpAsync();
        return
        [
            .. objects.Map.Select(static entry => $"map {entry.Key} {entry.Value}").Order(StringComparer.Ordinal),
            .. objects.Vec.Select(static item => $"vec {item}"),
            .. objects.Set.Select(static key => $"set {key}").Order(StringComparer.Ordinal),
            .. objects.Bids.Ascending().Select(static entry => $"bids {entry.Priority} {entry.Key} {entry.Value}"),
            $"register {(await objects.Register.GetAsync()).Value}",
            $"once {(await objects.Once.GetAsync()).Value}",
        ];
    }

    private static async Task<IEnumerable<string>> ReadTableAsync(string name, Table<int, Item> table) =>
        (await table.GetSnapshotAsync()).Select(row => $"{name} {row.Key} {row.Value} expires {(row.ExpiresAt is { } time ? $"{time:u}" : "never")}");

    private static async Task<string[]> ReadShopAsync(Shop shop)
    {
        var snapshot = await shop.GetSnapshotAsync();
        return
        [
            .. snapshot.Of(shop.Customers).Select(static row => $"shop/customers {row.Key} {row.Value.Email} {row.Value.City}"),
            .. snapshot.Of(shop.Orders).Select(static row => $"shop/orders {row.Key:D16} {row.Value.Customer} {row.Value.Total}"),

            // Each index is scanned for its keys, and each key is then looked up.
            .. from row in shop.CustomerByEmail.Snapshot()
               select $"shop/customers/by-email {row.Value.Email} {snapshot.Find(shop.CustomerByEmail, row.Value.Email.ToUpperInvariant())?.Key}",
            .. from city in shop.CustomersByCity.Snapshot().Select(static row => row.Value.City).Distinct()
               from row in shop.CustomersByCity.Matching(city)
               select $"shop/customers/by-city {city} {row.Key}",
            .. from customer in shop.OrdersByCustomer.Snapshot().Select(static row => row.Value.Customer).Distinct()
               from row in snapshot.StartingWith(shop.OrdersByCustomer, customer)
               select $"shop/orders/by-customer {customer} {row.Value.Total} {row.Key}",
        ];
    }

#if !FIRST_RELEASE
    private static async Task<string[]> ReadCatalogAsync(Catalog catalog) =>
    [
        .. (await catalog.GetSnapshotAsync()).Of(catalog.Tags).Select(static row => $"catalog/tags {row.Key.Article} {row.Key.Tag} {row.Value}"),
        .. catalog.ByTag.Snapshot().Select(static row => $"catalog/tags/by-tag {row.Key.Tag} {row.Key.Article}"),
    ];
#endif

    private static async Task<string[]> ReadQueueAsync(WorkQueue<Item> queue)
    {
        await queue.GetStatusAsync(BarrierPrefix); // brings the local replica up to date
        return
        [
            .. from state in States
               from job in queue.GetJobs(state).Jobs.OrderBy(static job => job.Number)
               where job.Id?.StartsWith(BarrierPrefix, StringComparison.Ordinal) != true
               select $"{queue.Name}/{state} {job.Id} {queue.GetValue(job)}{(job.Key is null ? "" : $" key {job.Key}")}"
                   + string.Concat(job.Headers.Where(static header => header.Key != OutboxHeader).Select(static header => $" {header.Key}={header.Value}"))
                   + (job is { Attempts: 0, LastError: null } ? "" : $" after {job.Attempts} attempt: {job.LastError}"),
            .. queue.GetSchedules().Select(schedule => $"{queue.Name}/schedules {schedule.Name} {schedule.Cron}{(schedule.IsPaused ? " paused" : "")}"),
        ];
    }

    private static async Task<IEnumerable<string>> ReadMachineAsync(string name, Group<Item, Unit, string> group) =>
        (await group.QueryAsync(default, Consistency.Strong, new CallOptions())).Result.Split('\n').Select(line => $"{name} {line}");
}
