using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using Mosaik.Quic;

namespace Mosaik.Bench.LossyLinks;

/// <summary>Compares Mosaik's QUIC with the kernel's TCP on emulated high-latency, lossy links.</summary>
internal sealed record LossyLinkBench(double Megabits = 20, double Seconds = 30, int Seed = 1)
{
    private const string Device = "line0";
    private const int FirstPort = 2000;     // below the ephemeral port range
    private static readonly double[] Losses = [0, 0.001, 0.01];
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(5);

    public IReadOnlyList<int> RoundTrips { get; init; } = [20, 100, 300];

    /// <summary>Parses the command-line arguments. Returns null if they are invalid.</summary>
    public static LossyLinkBench? Parse(ReadOnlySpan<string> arguments)
    {
        var bench = new LossyLinkBench();
        for (; arguments is [var name, var text, ..]; arguments = arguments[2..])
        {
            if (!double.TryParse(text, CultureInfo.InvariantCulture, out var value) || !(value > 0))
                return null;
            bench = name switch
            {
                "--megabits" => bench with { Megabits = value },
                "--seconds" => bench with { Seconds = value },
                "--seed" => bench with { Seed = (int)value },
                "--round-trip" => bench with { RoundTrips = [(int)value] },
                _ => null,
            };
            if (bench is null)
                return null;
        }

        return arguments.IsEmpty ? bench : null;
    }

    /// <summary>
    /// Prints a table of results. Returns 0 if every target was met, 2 if one was missed, or 3 if the environment is unsuitable.
    /// </summary>
    public async Task<int> RunAsync()
    {
        // Require a new network namespace, which has no addresses. Elsewhere, the device and its route would affect other programs.
        if (!OperatingSystem.IsLinux() || NetworkInterface.GetAllNetworkInterfaces().Any(static i => i.GetIPProperties().UnicastAddresses.Count > 0))
        {
            await Console.Error.WriteLineAsync("This needs Linux and a network namespace of its own: as root, put 'unshare --net' before the command.");
            return 3;
        }

        using var tunnel = new TunDevice(Device);
        await IpAsync($"address add {Forwarder.LocalAddress}/24 dev {Device}");
        await IpAsync($"link set {Device} txqueuelen 20000 up");
        Console.WriteLine("| Round trip | Loss | CUBIC | TCP CUBIC | Ratio | BBR | TCP BBR | Ratio | Late packets |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|---|");
        var targetsMet = true;
        foreach (var (index, roundTrip) in RoundTrips.Index())
            targetsMet &= await MeasureAsync(tunnel, roundTrip, FirstPort + (100 * index));
        return targetsMet ? 0 : 2;
    }

    /// <summary>Runs all transfers for one round-trip time concurrently, each on a separate link.</summary>
    private async Task<bool> MeasureAsync(TunDevice tunnel, int roundTrip, int port)
    {
        (bool IsQuic, CongestionControl Control)[] sides =
            [(true, CongestionControl.Cubic), (false, CongestionControl.Cubic), (true, CongestionControl.Bbr), (false, CongestionControl.Bbr)];
        var all = Losses.SelectMany(loss => sides.Select(side => (Loss: loss, Transfer: new Transfer(side.IsQuic, side.Control, port++)))).ToList();
        var forwarder = new Forwarder(
            tunnel, all.ToDictionary(static t => t.Transfer.Port, t => new EmulatedLink(Megabits, TimeSpan.FromMilliseconds(roundTrip), t.Loss, Seed)));
        using var stop = new CancellationTokenSource();
        Task[] running =
        [
            Task.Factory.StartNew(() => forwarder.Run(stop.Token), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default),
            .. all.Select(t => t.Transfer.RunAsync(stop.Token)),
        ];
        await await Task.WhenAny([Task.Delay(WarmUp), .. running]);
        var before = all.ConvertAll(static t => t.Transfer.Received);
        var clock = Stopwatch.StartNew();
        await await Task.WhenAny([Task.Delay(TimeSpan.FromSeconds(Seconds)), .. running]);
        var rates = all.Select((t, i) => (t.Transfer.Received - before[i]) * 8 / clock.Elapsed.TotalMicroseconds).ToList();
        await stop.CancelAsync();
        await Task.WhenAll(running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);     // cancellation is expected

        var targetsMet = true;
        foreach (var (loss, row) in Losses.Zip(rates.Chunk(sides.Length)))
        {
            var (cubic, bbr) = (row[0] / row[1], row[2] / row[3]);
            targetsMet &= loss == Losses[^1] ? bbr >= 0.7 : cubic >= 0.9;
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"| {roundTrip} ms | {loss * 100} % | {row[0]:F2} | {row[1]:F2} | {cubic:F2} | {row[2]:F2} | {row[3]:F2} | {bbr:F2} | {forwarder.LateFraction * 100:F1} % |"));
        }

        return targetsMet;
    }

    private static async Task IpAsync(string arguments)
    {
        using var process = Process.Start("ip", arguments);
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException($"'ip {arguments}' has failed.");
    }
}
