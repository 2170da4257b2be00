namespace Mosaik.Simulation.Streams;

/// <summary>
/// Checks the merged order of all handles of one producer: consumers may miss messages, but any two consumers receive their common messages
/// in the same order.
/// </summary>
internal sealed class MergedOrder
{
    // For each message, the other handle's highest number that any consumer received before it.
    private readonly Dictionary<(int Handle, int Number), int> _highestBefore = [];
    private readonly Dictionary<(int Consumer, int Life), int[]> _last = [];

    /// <summary>Returns how many distinct messages of a handle were received.</summary>
    public int CountOf(int handle) => _highestBefore.Keys.Count(key => key.Handle == handle);

    public void OnReceived(int consumer, int generation, in Datum datum, StreamsWorld world)
    {
        if (!_last.TryGetValue((consumer, generation), out var last))
            _last[(consumer, generation)] = last = [-1, -1];
        last[datum.Handle] = datum.Number;
        var other = 1 - datum.Handle;
        var key = (datum.Handle, datum.Number);
        if (!_highestBefore.TryGetValue(key, out var before) || last[other] > before)
            _highestBefore[key] = last[other];

        // This consumer received the other handle's latest message before this one. Fail if any consumer saw the opposite order.
        if (_highestBefore.TryGetValue((other, last[other]), out var earlier) && earlier >= datum.Number)
        {
            world.Fail("ST-1", $"c{consumer} received {datum} after number {last[other]} of handle {other}, "
                + $"another consumer received number {earlier} of handle {datum.Handle} before it");
        }
    }
}
