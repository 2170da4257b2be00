namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The journal is corrupted: data that was once durable is missing or unreadable. Replay never guesses from what is left.</summary>
internal sealed class JournalDamagedException(string problem) : IOException(problem);
