using System.Collections.Concurrent;

namespace Pipeline;

/// <summary>Records what the processors have handled, for the final check. It belongs to no node, so a crash does not erase it.</summary>
internal sealed class Audit
{
    private readonly ConcurrentQueue<Reading> _handled = [];
    private readonly ConcurrentDictionary<string, string> _processors = [];

    /// <summary>Each handled reading, in the order of handling. A reading can occur again after a crash.</summary>
    public IEnumerable<Reading> Handled => _handled;

    public void Record(string processor, Reading reading)
    {
        _handled.Enqueue(reading);
        _processors[reading.Device] = processor;
    }

    /// <summary>Counts the devices whose latest reading this processor has handled.</summary>
    public int CountDevices(string processor) => _processors.Count(device => device.Value == processor);
}
