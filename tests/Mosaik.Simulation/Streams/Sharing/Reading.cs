namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>The message of the stream. Its two possible keys are independent, so that a changed key regroups the messages.</summary>
internal sealed record Reading(int Source, int Number, int Device, string Site, bool IsAlarm);
