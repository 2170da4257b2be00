using System.Diagnostics;
using Pipeline;

var clock = Stopwatch.StartNew();
using var closing = new CancellationTokenSource();
List<Task> loops = [];
List<Processor> processors = [];
var audit = new Audit();

Say("Two gateways, three processors and a dashboard start. They share only a network name.");
await using var first = await StartProcessorAsync("processor-1");
await using var second = await StartProcessorAsync("processor-2");
await using var third = await StartProcessorAsync("processor-3");
await using var dashboard = new Dashboard(await Node.StartAsync("dashboard"));
await using var north = new Gateway(await Node.StartAsync("north"));
await using var south = new Gateway(await Node.StartAsync("south"));
var measuring = Task.WhenAll(north.MeasureAsync(closing.Token), south.MeasureAsync(closing.Token));
loops.AddRange([measuring, dashboard.WatchReadingsAsync(), dashboard.WatchAlertsAsync()]);
await WatchAsync();

await using var fourth = await StartProcessorAsync("processor-4");
Say("processor-4 joins, and takes over about a quarter of the devices.");
await WatchAsync();

processors.Remove(second);
second.Kill();
Say("processor-2 is killed, while the gateways keep sending readings.");
await WatchAsync();

// Compare what the gateways sent with what the processors handled.
await closing.CancelAsync();
await UntilAsync(() => measuring.IsCompletedSuccessfully);
var sent = north.Sent.Values.Concat(south.Sent.Values).ToList();
var handled = audit.Handled.Distinct().ToLookup(reading => reading.Device, reading => reading.Number);
var (total, repeated) = (sent.Sum(last => last.Number), audit.Handled.Count() - handled.Sum(numbers => numbers.Count()));
Check(sent.TrueForAll(last => handled[last.Device].Count() == last.Number), $"None of the {total} readings was lost. {repeated} were handled again.");
Check(handled.All(numbers => numbers.SequenceEqual(numbers.Order())), $"The readings of each of the {handled.Count} devices were first handled in order.");

void Say(string text) => Console.WriteLine($"{clock.Elapsed.TotalSeconds,4:F1} s  {text}");

void Check(bool isTrue, string claim) => Say(isTrue ? $"OK: {claim}" : throw new InvalidOperationException($"This is not true: {claim}"));

async Task<Processor> StartProcessorAsync(string name)
{
    var processor = new Processor(await Node.StartAsync(name), audit);
    processors.Add(processor);
    loops.Add(processor.ProcessAsync());
    return processor;
}

// Waits until the running processors share all devices, and the dashboard has received some more alerts.
async Task WatchAsync()
{
    await UntilAsync(() => processors.ConvertAll(processor => audit.CountDevices(processor.Name)) is var shares
        && shares.Min() > 0 && shares.Sum() == 2 * Gateway.Devices && dashboard.Latest.Count == 2 * Gateway.Devices);
    var goal = dashboard.Alerts.Count + 10;
    await UntilAsync(() => dashboard.Alerts.Count >= goal);
    var (sender, reading, average) = dashboard.Alerts.Last();
    Say($"  Devices: {string.Join(", ", processors.Select(processor => $"{processor.Name} has {audit.CountDevices(processor.Name)}"))}.");
    Say($"  The dashboard shows {dashboard.Latest.Count} devices. {sender} reports {reading.Degrees:F0} degrees at {reading.Device}, whose average is {average:F0}.");
}

// Waits for a condition, and rethrows the exception of any loop that has failed.
async Task UntilAsync(Func<bool> condition)
{
    while (!condition())
        await Task.WhenAll([Task.Delay(10), .. loops.Where(loop => loop.IsFaulted)]);
}
