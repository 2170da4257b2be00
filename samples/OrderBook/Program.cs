using System.Diagnostics;
using Mosaik.Groups;
using OrderBook;

var clock = Stopwatch.StartNew();
using var closing = new CancellationTokenSource();
List<(Node Node, Task Task)> loops = [];
List<Matcher> matchers = [];

Say("Six nodes start. They share a network name, and find each other by their tags.");
await using var first = await StartMatcherAsync("matcher-1");
await using var second = await StartMatcherAsync("matcher-2");
await using var third = await StartMatcherAsync("matcher-3");
await using var alice = new Trader(await Node.StartAsync("alice", "trader"), Side.Ask);
await using var bob = new Trader(await Node.StartAsync("bob", "trader"), Side.Bid);
await using var clearing = new Clearing(await Node.StartAsync("clearing", "clearing"));
var trading = Task.WhenAll(alice.TradeAsync(closing.Token), bob.TradeAsync(closing.Token));
loops.AddRange([(alice, trading), (clearing, clearing.SettleAsync())]);

Say($"{(await FindLeaderAsync()).Name} is elected leader.");
await WatchFillsAsync();

var victim = await FindLeaderAsync();
matchers.Remove(victim);
loops.RemoveAll(loop => loop.Node == victim);
victim.Kill();
Say($"{victim.Name} is killed, while alice and bob keep sending orders.");
Say($"{(await FindLeaderAsync()).Name} takes over.");
await WatchFillsAsync();

await using var fourth = await StartMatcherAsync("matcher-4");
Say("matcher-4 starts with an empty book.");
await UntilAsync(() => fourth.Book.IsOnline);
Say($"matcher-4 has caught up with {(await fourth.Book.QueryAsync(default)).Result.Orders} orders.");
await UntilAsync(() => fourth.Book.Role == GroupRole.Voter);
Say($"matcher-4 votes in place of {victim.Name}.");
await WatchFillsAsync();

// Compare what the traders sent, what each matcher holds, and what was settled.
await closing.CancelAsync();
await UntilAsync(() => trading.IsCompletedSuccessfully);
var last = matchers.Max(matcher => matcher.Book.Committed);
await UntilAsync(() => matchers.TrueForAll(matcher => matcher.Book.Committed >= last));
var books = await Task.WhenAll(matchers.Select(async matcher => (await matcher.Book.QueryAsync(default)).Result));
await UntilAsync(() => clearing.Settled.Any(fill => fill.Number == books[0].Fills));
var (sent, fills) = (alice.Sent.Concat(bob.Sent).ToList(), clearing.Settled.ToList());
var expected = new Totals(sent.Count, fills.Count, Resting: sent.Sum(order => order.Quantity) - (2 * fills.Sum(fill => fill.Quantity)));
Check(books.All(book => book == expected), $"All 3 matchers executed the {sent.Count} orders: none was lost or executed twice.");
Check(fills.Select(fill => fill.Number).SequenceEqual(Enumerable.Range(1, books[0].Fills)), $"Each of the {fills.Count} fills was settled once, in order.");

void Say(string text) => Console.WriteLine($"{clock.Elapsed.TotalSeconds,4:F1} s  {text}");

void Check(bool isTrue, string claim) => Say(isTrue ? $"OK: {claim}" : throw new InvalidOperationException($"This is not true: {claim}"));

async Task<Matcher> StartMatcherAsync(string name)
{
    var matcher = new Matcher(await Node.StartAsync(name, "matcher"));
    matchers.Add(matcher);
    loops.AddRange([(matcher, matcher.SubmitOrdersAsync()), (matcher, matcher.PublishExecutionsAsync())]);
    return matcher;
}

async Task<Matcher> FindLeaderAsync()
{
    Matcher? leader = null;
    await UntilAsync(() => (leader = matchers.Find(matcher => matcher.Book.IsLeader)) is not null);
    return leader!; // the condition has found one
}

async Task WatchFillsAsync()
{
    var goal = clearing.Settled.Count + 50;
    await UntilAsync(() => clearing.Settled.Count >= goal);
    var fill = clearing.Settled.Last();
    Say($"  Fill {fill.Number} is settled: {fill.Buyer} buys {fill.Quantity} from {fill.Seller} at {fill.Price}.");
}

// Waits for a condition, and rethrows the exception of any loop that has failed.
async Task UntilAsync(Func<bool> condition)
{
    while (!condition())
        await Task.WhenAll([Task.Delay(10), .. loops.Select(loop => loop.Task).Where(task => task.IsFaulted)]);
}
