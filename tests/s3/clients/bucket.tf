# A bucket with its usual settings, for Terraform's AWS provider. Applied by more_clients_test.py.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws", version = "~> 6.0" }
  }
}

# The endpoint, region and keys come from the AWS_ variables.
provider "aws" {
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}

variable "team" { default = "data" }
variable "days" { default = 30 }

resource "aws_s3_bucket" "it" {
  bucket        = "terraformed"
  force_destroy = true
  tags          = { team = var.team }
}

resource "aws_s3_bucket_versioning" "it" {
  bucket = aws_s3_bucket.it.id
  versioning_configuration { status = "Enabled" }
}

resource "aws_s3_bucket_lifecycle_configuration" "it" {
  bucket = aws_s3_bucket_versioning.it.id
  rule {
    id     = "temporary"
    status = "Enabled"
    filter { prefix = "tmp/" }
    expiration { days = var.days }
    noncurrent_version_expiration { noncurrent_days = 7 }
  }
  rule {
    id     = "uploads"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload { days_after_initiation = 7 }
  }
}

resource "aws_s3_bucket_policy" "it" {
  bucket = aws_s3_bucket.it.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = "*"
      Action    = "s3:GetObject"
      Resource  = "${aws_s3_bucket.it.arn}/public/*"
    }]
  })
}

resource "aws_s3_object" "it" {
  bucket  = aws_s3_bucket_versioning.it.id
  key     = "public/team name"
  content = var.team
  tags    = { team = var.team }
}
