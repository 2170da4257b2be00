using Mosaik.Streams;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>The key and filter of a member. The oracles evaluate them without the library.</summary>
/// <param name="Key">The name of the key's property, or null.</param>
/// <param name="IsFiltered">Whether the member wants only alarms.</param>
internal sealed record Rule(string? Key, bool IsFiltered)
{
    public bool Selects(Reading reading) => reading.IsAlarm || !IsFiltered;

    public string? KeyOf(Reading reading) => Key switch
    {
        nameof(Reading.Device) => $"device {reading.Device}",
        nameof(Reading.Site) => reading.Site,
        _ => null,
    };

    public SharedSubscriptionOptions<Reading> ApplyTo(SharedSubscriptionOptions<Reading> options) => options with
    {
        Key = Key switch
        {
            nameof(Reading.Device) => static reading => reading.Device,
            nameof(Reading.Site) => static reading => reading.Site,
            _ => null,
        },
        Consumer = options.Consumer with
        {
            Criteria = IsFiltered ? Criteria.Default.WhereEqual(static (Reading reading) => reading.IsAlarm, true) : Criteria.Default,
        },
    };
}
