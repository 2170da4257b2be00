namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Carries merges out.</summary>
internal interface IMergeWatch
{
    /// <summary>A history has ended here; <see cref="Merge.Next"/> says what to execute.</summary>
    void Began(Merge merge);
}
