namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Something that was once on the disk is not there any more. What is left proves nothing: it is never guessed.</summary>
internal sealed class JournalDamagedException(string problem) : IOException(problem);
