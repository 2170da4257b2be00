using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Bench.Contracts;

/// <summary>
/// Generates cache load: concurrent callers get or set records of 1 KB under 10,000 keys, one call at a time each. Example variant:
/// <c>set,callers=64</c>.
/// </summary>
public abstract class CacheCallers : INodeRole
{
    private const int TextLength = 1000;

    private readonly string[] _keys = [.. Enumerable.Range(0, 10_000).Select(static i => $"session:{i:D12}")];
    private readonly Session _value = new(1234, new string('x', TextLength));
    private string[] _variant = [];
    private bool _isFilled;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        _variant = start.Variant.Split(',', '=');
        await OpenAsync(start);
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        if (!_isFilled && _variant[0] == "get")
            await Task.WhenAll(_keys.Select(key => SetAsync(key, _value).AsTask()));
        _isFilled = true;
        var (meter, start, callers) = (new ResourceMeter(), Stopwatch.GetTimestamp(), int.Parse(_variant[2], CultureInfo.InvariantCulture));
        var end = start + (long)(measure.WindowSeconds * Stopwatch.Frequency);
        var calls = await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(() => CallAsync(caller * _keys.Length / callers, end))));
        RequireValid();
        return new MeasureResult(calls.Sum(), Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);
    }

    public abstract ValueTask DisposeAsync();

    protected abstract Task OpenAsync(NodeStart start);

    /// <summary>Throws if the measurement is invalid.</summary>
    protected virtual void RequireValid()
    {
    }

    protected abstract ValueTask<Session?> GetAsync(string key);

    /// <summary>Completes when every client can read the value.</summary>
    protected abstract ValueTask SetAsync(string key, Session value);

    private async Task<long> CallAsync(int firstKey, long end)
    {
        var (calls, sets) = (0L, _variant[0] == "set");
        for (; Stopwatch.GetTimestamp() < end; calls++)
        {
            var key = _keys[(firstKey + calls) % _keys.Length];
            if (sets)
                await SetAsync(key, _value);
            else if (await GetAsync(key) is not { Text.Length: TextLength })
                throw new InvalidDataException($"{key} is missing.");
        }

        return calls;
    }

    /// <summary>A value of about 1 KB as JSON.</summary>
    protected sealed record Session(int User, string Text);
}
