using System.Globalization;
using Mosaik.Bench.Interfaces;

CultureInfo.DefaultThreadCurrentCulture = CultureInfo.InvariantCulture;
var (tool, names) = args is ["--cli", var path, .. var rest] ? (path, rest) : (null, args);
string[] known = [.. Rows.All.SelectMany(static feature => feature.Rows).Select(static row => row.Name), "cli"];
if (!names.All(known.Contains) || (tool is null && names.Contains("cli", StringComparer.Ordinal)))
{
    Console.Error.WriteLine($"Usage: [--cli path] [row]…\nRows: {string.Join(' ', known)}\nThe row cli needs the path of the mosaik tool.");
    return 64;
}

Console.WriteLine("| Row | Setup | CPU µs | Wall µs | Bytes | Tenfold: CPU µs | Wall µs | Bytes |\n|---|---|--:|--:|--:|--:|--:|--:|");
var (usual, tenfold) = (new Input(10), new Input(100));
foreach (var feature in Rows.All)
{
    foreach (var (setup, label) in new[] { (Setups.NoHost, "No host"), (Setups.Host, "Host"), (Setups.HostWithoutReadYourWrites, "Host, stale reads") })
    {
        var rows = feature.Rows.Where(row => row.Setups.HasFlag(setup) && IsSelected(row.Name)).ToList();
        if (rows is [])
            continue;
        await using var cluster = new Cluster(setup);
        await cluster.StartAsync(feature.Register);
        foreach (var row in rows)
            Console.WriteLine($"| `{row.Name}` | {label} | {await MeasureAsync(cluster, row, usual)} | {await MeasureAsync(cluster, row, tenfold)} |");
    }
}

if (tool is not null && IsSelected("cli"))
{
    foreach (var (name, small, large) in Tool.Names.Zip(await Tool.MeasureAsync(tool, 2000), await Tool.MeasureAsync(tool, 20_000)))
        Console.WriteLine($"| `{name}` | CLI | {small} | {large} |");
}

return 0;

bool IsSelected(string name) => names is [] || names.Contains(name, StringComparer.Ordinal);

static async Task<Cost> MeasureAsync(Cluster cluster, Row row, Input input) =>
    await Meter.MeasureAsync(await row.PrepareAsync(cluster, input).WaitAsync(TimeSpan.FromMinutes(1)), row.Callers).WaitAsync(TimeSpan.FromMinutes(1));
