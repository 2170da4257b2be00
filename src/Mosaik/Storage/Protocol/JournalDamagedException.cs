namespace Mosaik.Storage.Protocol;

/// <summary>
/// Thrown when a journal is corrupted: data that was once durable is missing or unreadable. Replay never continues with partial data.
/// </summary>
internal sealed class JournalDamagedException(string problem) : IOException(problem);
