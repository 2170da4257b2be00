namespace Pipeline;

/// <summary>A temperature. Each device numbers its readings from 1.</summary>
public sealed record Reading(string Device, int Number, double Degrees);

/// <summary>A processor's report of a reading that is far above its device's average.</summary>
public sealed record Alert(string Processor, Reading Reading, double Average);
