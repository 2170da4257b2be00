using Microsoft.EntityFrameworkCore;

namespace Mosaik.Bench.Web.Blogs;

/// <summary>The PostgreSQL schema of benchmark P2, with an index for every query.</summary>
internal sealed class BlogContext(DbContextOptions<BlogContext> options) : DbContext(options)
{
    public DbSet<UserRow> Users => Set<UserRow>();

    public DbSet<ArticleRow> Articles => Set<ArticleRow>();

    public DbSet<FavoriteRow> Favorites => Set<FavoriteRow>();

    public DbSet<FollowRow> Follows => Set<FollowRow>();

    public DbSet<CommentRow> Comments => Set<CommentRow>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<ArticleRow>().HasIndex(article => article.Tags).HasMethod("gin");
}

[Index(nameof(Name), IsUnique = true)]
[Index(nameof(Email), IsUnique = true)]
internal sealed record UserRow(long Id, string Name, string Email, string Hash, string? Bio = null, string? Image = null);

[Index(nameof(Slug), IsUnique = true)]
[Index(nameof(AuthorId), nameof(Id))]
internal sealed record ArticleRow(long Id, long AuthorId, string Slug, string Title, string Description, string Body, string[] Tags, DateTime Created)
{
    public UserRow Author { get; init; } = null!; // only queries use navigation properties
}

[PrimaryKey(nameof(ArticleId), nameof(UserId))]
[Index(nameof(UserId))]
internal sealed record FavoriteRow(long ArticleId, long UserId);

[PrimaryKey(nameof(UserId), nameof(AuthorId))]
internal sealed record FollowRow(long UserId, long AuthorId);

internal sealed record CommentRow(long Id, long ArticleId, long AuthorId, string Body, DateTime Created)
{
    public ArticleRow Article { get; init; } = null!; // only queries use navigation properties

    public UserRow Author { get; init; } = null!;
}
